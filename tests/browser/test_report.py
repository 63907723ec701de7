"""The HTML report in a browser."""

import re

import pytest

from gangsched import compare

NAMES = ["</svg><script>alert(1)</script>", "<img src=x onerror=alert(2)>", "_$x^$ & 队列"]


def unfold(page):
    page.evaluate("document.querySelectorAll('details').forEach(each => each.open = true)")


@pytest.mark.slow
@pytest.mark.not_in_ci
@pytest.mark.parametrize("policies", [["fifo", "easy"], ["fifo", "easy", "sjf", "fifo+nodes=3x8gpu"]])
def test_the_answer_is_on_the_first_screen_and_200_queues_are_folded_away(page, tmp_path, policies):
    jobs = [dict(queue=f"q{at}", submit=1500 * at, duration=700 * (at % 11), gpus=2 ** (at % 4)) for at in range(200)]
    result = compare(jobs, "1x8gpu", policies=policies, seeds=2, causes=True, quiet=True)
    result.write_report(tmp_path / "report.html")
    page.goto((tmp_path / "report.html").as_uri())

    assert page.locator("h1").inner_text().endswith("?")
    assert "1x8gpu (8 GPUs)" in page.locator("h1 + p").inner_text()
    assert result.finding["sentences"][0] in page.locator(".finding").inner_text()
    assert page.locator(".effects").count() == len(policies) - 1
    effects = page.locator(".effects").first.bounding_box()
    assert effects["y"] + effects["height"] <= page.viewport_size["height"]
    assert page.locator("svg:visible image").count() == len(policies)
    queues = page.locator("td:visible").filter(has_text=re.compile(r"^ *q\d+$"))
    assert queues.count() == 10
    page.get_by_text("Every figure").click()
    assert queues.count() == 210

    drawings = page.locator(".full-width svg:visible")
    assert drawings.first.bounding_box()["width"] == page.locator("h1").bounding_box()["width"]

    page.set_viewport_size({"width": 375, "height": 800})
    assert drawings.count() == page.locator(".full-width:visible").count()
    for picture in page.locator(".panels > *:visible").all():  # none of the opening pictures scrolls sideways
        assert picture.evaluate("each => each.scrollWidth") <= 375


def test_the_report_needs_no_network_and_names_stay_text(page, tmp_path):
    jobs = [dict(name=name, queue=name, submit=at, duration=100, gpus=8) for at, name in enumerate(NAMES * 2)]
    file = tmp_path / "report.html"
    compare(jobs, "1x8gpu", policies={name: {"policy": "fifo"} for name in NAMES}, causes=True).write_report(file)
    requests = []
    page.context.set_offline(True)
    page.on("request", lambda request: requests.append(request.url))
    page.goto(file.as_uri())
    unfold(page)

    assert [url for url in requests if not url.startswith("data:")] == [file.as_uri()]
    assert page.locator("script, img, link, a").count() == 0
    charts = page.locator("figure > svg:visible").all()
    assert len(charts) == 7 + len(NAMES)  # each run has its own chart of the shares
    for chart in charts:
        assert chart.bounding_box()["height"] > 200
        assert set(NAMES) <= set(chart.locator("text").all_text_contents())
    assert set(NAMES[1:]) <= set(page.locator(".effects th").all_text_contents())
    assert set(NAMES) <= set(page.locator(".waits td").all_text_contents())
    for width in (1366, 400):
        page.set_viewport_size({"width": width, "height": 800})
        assert page.evaluate("document.documentElement.scrollWidth") <= width
        assert page.locator("figure > svg:visible").count() == len(charts)  # one drawing of each, wide or narrow
