"""The matplotlib figure of every chart. It has the report's style, and stays whole when a user resizes or saves it."""

from __future__ import annotations

import io
import warnings
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from itertools import pairwise
from typing import Any

import numpy as np
from matplotlib import rc_context, style
from matplotlib.artist import Artist
from matplotlib.axes import Axes
from matplotlib.backends.backend_pdf import PdfPages
from matplotlib.figure import Figure
from matplotlib.legend import Legend
from matplotlib.transforms import Bbox

_STYLE: Any = {
    "svg.fonttype": "none",
    "svg.hashsalt": "gangsched",  # equal runs give equal files
    "text.parse_math": False,  # a name may hold dollar signs
    "font.sans-serif": ["DejaVu Sans"],
    "font.size": 9,
    "lines.linewidth": 1.2,
    "axes.spines.top": False,
    "axes.spines.right": False,
    "axes.grid": True,
    "axes.axisbelow": True,
    "axes.titley": 1.0,
    "grid.color": "#e8e8e8",
}
_TRUE_TYPE: Any = {"pdf.fonttype": 42, "ps.fonttype": 42}
"""Publishers refuse the Type 3 fonts that matplotlib embeds by default."""
_EDGE = 0.06
"""The inches between a label and the edge of a resized chart."""
_WIDER_IN_PRINT = 1.1
"""Labels are measured in whole pixels, and small letters come out wider in a PDF."""
_LEAST_PANELS = 0.2
"""The part of a resized chart's width and height that is left for its panels, however large the labels are."""


@contextmanager
def styled() -> Iterator[None]:
    with style.context(["default", _STYLE]), warnings.catch_warnings():
        # In the report, the browser draws the text.
        warnings.filterwarnings("ignore", "Glyph .* missing|Matplotlib currently does not")
        yield


class Chart(Figure):
    """A figure whose margins are fixed, because automatic layout draws everything twice."""

    is_drawn = False
    """Once it is, a new size gets new margins, so that the labels still fit."""

    def __init__(self, *arguments: Any, **keywords: Any) -> None:
        super().__init__(*arguments, **keywords)
        self._legend_makers: dict[Legend, Callable[..., Legend]] = {}

    def add_legend(self, handles: Sequence[Artist], labels: Sequence[str], *, columns: int, **options: Any) -> Legend:
        """Add a legend above or below the panels. It gets fewer ``columns`` if the chart is made too narrow."""
        legend = self.legend(handles, ["name"] * len(labels), ncols=columns, frameon=False, **options)
        for text, label in zip(legend.get_texts(), labels, strict=True):
            text.set_text(label)  # set afterwards, as matplotlib may drop a label that starts with an underscore
        self._legend_makers[legend] = partial(self.add_legend, handles, labels, **options)
        return legend

    def savefig(self, fname: Any, **options: Any) -> None:
        # `PdfPages` writes its fonts only when it is closed, and its pages must use the type that applies then.
        with rc_context({} if isinstance(fname, PdfPages) else _TRUE_TYPE):
            super().savefig(fname, **options)  # pyright: ignore[reportArgumentType]  # the stubs lack PdfPages

    def _repr_png_(self) -> bytes:
        """A notebook shows a plain ``Figure`` only once pyplot has been used."""
        image = io.BytesIO()
        with styled():
            self.savefig(image, format="png")
        return image.getvalue()

    # --- another size -------------------------------------------------------------------------------------------------

    def set_size_inches(self, w: Any, h: float | None = None, forward: bool = True) -> None:
        old_size = tuple(self.get_size_inches())
        is_new = old_size != (tuple(w) if h is None else (w, h))
        if not (is_new and self.is_drawn and self.axes):
            super().set_size_inches(w, h, forward)
            return
        with styled():
            old_panels = self._panels()
            under_labels = self._panels_with_labels().y0
            super().set_size_inches(w, h, forward)
            if self.get_layout_engine() is None:
                self._fit_labels(old_size, old_panels, under_labels)
            for axes in self.axes:
                axes.xaxis.label.set_wrap(True)

    def _fit_labels(self, old_size: tuple[float, ...], old_panels: Bbox, under_labels: float) -> None:
        """Give the labels the inches that they need. The arguments are inches, from before the resizing."""
        width, height = self.get_size_inches()
        more_above, more_below = self._fit_legends()
        top = height - (old_size[1] - old_panels.y1) - more_above
        right = width - (old_size[0] - old_panels.x1)
        for _ in range(2):  # the labels depend on the panels' size, which depends on the labels
            for axes in self.axes:
                _fit_to_panel(axes)
            panels, with_labels = self._panels(), self._panels_with_labels()
            left = _EDGE + _WIDER_IN_PRINT * (panels.x0 - with_labels.x0)
            bottom = under_labels + more_below + panels.y0 - with_labels.y0
            right = min(right, width - _EDGE - (with_labels.x1 - panels.x1))
            left = min(left, right - _LEAST_PANELS * width)
            bottom = min(bottom, top - _LEAST_PANELS * height)
            self._move_panels(Bbox.from_extents(left, bottom, right, top))

    def _fit_legends(self) -> tuple[float, float]:
        """Make each legend anew, with as many columns as fit. Return the inches that they gain above, and below."""
        growth = {True: 0.0, False: 0.0}
        for old in [each for each in self.legends if each in self._legend_makers]:
            before = self._inches(old)
            make, legend = self._legend_makers[old], old
            for columns in range(len(old.get_texts()), 0, -1):
                legend.remove()
                del self._legend_makers[legend]
                legend = make(columns=columns)
                if self._inches(legend).width <= self.get_figwidth():
                    break
            is_above = before.y1 > self.get_figheight() - before.y0
            growth[bool(is_above)] += self._inches(legend).height - before.height
        return growth[True], growth[False]

    def _move_panels(self, inches: Bbox) -> None:
        """Stretch the panels together over these inches. The titles and legends in the margins move with them."""
        to_figure = self.dpi_scale_trans + self.transFigure.inverted()
        old, new = self._panels().transformed(to_figure), inches.transformed(to_figure)

        def moved(x: float, y: float) -> tuple[float, float]:
            new_x = np.interp(x, (0, *old.intervalx, 1), (0, *new.intervalx, 1))
            new_y = np.interp(y, (0, *old.intervaly, 1), (0, *new.intervaly, 1))
            return float(new_x), float(new_y)

        for axes in self.axes:
            axes.set_position(Bbox([moved(*corner) for corner in axes.get_position().get_points()]))
        for text in self.texts:
            text.set_position(moved(*text.get_position()))
        for legend in self.legends:
            anchor = legend.get_bbox_to_anchor().transformed(self.transFigure.inverted())
            if not anchor.width:  # a point, rather than the whole figure
                legend.set_bbox_to_anchor(moved(anchor.x0, anchor.y0))

    def _inches(self, artist: Artist) -> Bbox:
        return artist.get_window_extent().transformed(self.dpi_scale_trans.inverted())

    def _panels(self) -> Bbox:
        return Bbox.union([self._inches(axes) for axes in self.axes])

    def _panels_with_labels(self) -> Bbox:
        """A label counts only across its axis, and a title only in height, since no margin could make up for more."""
        boxes = (axes.get_tightbbox(bbox_extra_artists=[], for_layout_only=True) for axes in self.axes)
        return Bbox.union(list(filter(None, boxes))).transformed(self.dpi_scale_trans.inverted())


def _fit_to_panel(axes: Axes) -> None:
    """Turn the ticks' labels if they would touch, and break a label that is longer than the panel is high."""
    boxes = [label.get_window_extent() for label in axes.get_xticklabels() if label.get_text()]
    if any(left.x1 >= right.x0 for left, right in pairwise(boxes)):
        axes.tick_params(axis="x", labelrotation=90)
    label = axes.yaxis.label
    words = label.get_text().split(" ")
    if "\n" not in label.get_text() and len(words) > 1 and label.get_window_extent().height > axes.bbox.height:
        half = (len(words) + 1) // 2
        label.set_text(f"{' '.join(words[:half])}\n{' '.join(words[half:])}")
