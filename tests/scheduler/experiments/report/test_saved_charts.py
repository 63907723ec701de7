"""A chart stays whole when a user fits it into a paper's column, and saves it as a PDF."""

import io

import pytest
from matplotlib.backends.backend_pdf import PdfPages
from matplotlib.transforms import Bbox

from gangsched import compare

COLUMN = 3.3
ROWS = [
    {"submit": 60 * at, "duration": 600 + 900 * at, "gpus": 2 ** (at % 4), "queue": "ab"[at % 2]} for at in range(12)
]
NAMES = ["time_in_line", "waiting_by_size", "causes", "utilisation", "gpu_time", "timeline", "queues"]


@pytest.fixture(scope="module")
def comparison():
    policies = ["drf", "proportion", "strict-fifo", "conservative"]
    return compare(ROWS, "1x8gpu", policies=policies, processes=1, quiet=True)


def test_a_pdf_embeds_true_type_fonts(comparison):
    pdf = io.BytesIO()
    comparison.chart("gpu_time").savefig(pdf, format="pdf")
    assert b"/FontFile2" in pdf.getvalue()
    assert b"/Type3" not in pdf.getvalue()


def test_a_page_of_a_longer_pdf_is_that_of_a_plain_figure(comparison):
    def saved(save):
        pdf, chart = io.BytesIO(), comparison.chart("gpu_time")
        with PdfPages(pdf, metadata={"CreationDate": None}) as pages:
            save(chart, pages)
        return pdf.getvalue()

    plain = saved(lambda chart, pages: type(chart).__base__.savefig(chart, pages, format="pdf"))
    assert saved(lambda chart, pages: pages.savefig(chart)) == plain


@pytest.mark.quick(only=["time_in_line", "queues"])
@pytest.mark.parametrize("name", NAMES)
def test_a_chart_keeps_its_labels_at_the_width_of_a_column(comparison, name):
    chart = comparison.chart(name)
    chart.set_size_inches(COLUMN, 2.4 if name == "time_in_line" else chart.get_figheight())
    chart.draw_without_rendering()
    labels = [label for axes in chart.axes for label in (axes.xaxis.label, axes.yaxis.label) if label.get_text()]
    ticks = [axes.yaxis.get_tightbbox() for axes in chart.axes]
    legends = [legend.get_window_extent() for legend in chart.legends]
    drawn = Bbox.union([*(label.get_window_extent() for label in labels), *filter(None, ticks), *legends])
    assert Bbox.union([drawn, chart.bbox]).bounds == pytest.approx(chart.bbox.bounds)
    assert not any(legend.overlaps(axes.bbox) for legend in legends for axes in chart.axes)
