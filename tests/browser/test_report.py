"""The HTML report in a browser."""

from gangsched import compare

NAMES = ["</svg><script>alert(1)</script>", "<img src=x onerror=alert(2)>", "_$x^$ & 队列"]


def test_the_report_needs_no_network_and_names_stay_text(page, tmp_path):
    jobs = [dict(name=name, queue=name, submit=at, duration=100, gpus=8) for at, name in enumerate(NAMES * 2)]
    file = tmp_path / "report.html"
    compare(jobs, "1x8gpu", policies={name: {"policy": "fifo"} for name in NAMES}, causes=True).write_report(file)
    requests = []
    page.context.set_offline(True)
    page.on("request", lambda request: requests.append(request.url))
    page.goto(file.as_uri())

    assert requests == [file.as_uri()]
    assert page.locator("script, img, link, a").count() == 0
    charts = page.locator("svg").all()
    assert len(charts) == 6
    for chart in charts:
        assert chart.bounding_box()["height"] > 200
        assert set(NAMES) <= set(chart.locator("text").all_text_contents())
    assert set(NAMES) <= set(page.locator(".waits td").all_text_contents())
    for width in (1366, 400):
        page.set_viewport_size({"width": width, "height": 800})
        assert page.evaluate("document.documentElement.scrollWidth") <= width
