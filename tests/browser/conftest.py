"""Fixtures for tests in headless Chromium. Without a browser, the tests are skipped."""

import os
import shutil

import pytest

NAMES = ["chromium", "chromium-browser", "google-chrome"]
# Chromium would otherwise contact Google's servers at every start.
FLAGS = [
    "--disable-gpu",
    "--disable-quic",
    "--no-first-run",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-sync",
]


@pytest.fixture(scope="package")
def browser():
    """The Chromium that GANGSCHED_CHROMIUM names, or the one on the PATH. A named one must work."""
    path = os.environ.get("GANGSCHED_CHROMIUM") or next(filter(None, map(shutil.which, NAMES)), None)
    if path is None:
        pytest.skip("no browser: install Chromium, or set GANGSCHED_CHROMIUM to its path")
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=shutil.which(path) or path, args=FLAGS)


@pytest.fixture
def page(browser):
    """A new page of laptop size. A console error, an uncaught exception or an alert fails the test."""
    problems = []
    with browser.new_context(viewport={"width": 1366, "height": 800}, reduced_motion="reduce") as context:
        context.on("console", lambda message: message.type == "error" and problems.append(message.text))
        context.on("weberror", lambda error: problems.append(str(error.error)))
        context.on("dialog", lambda dialog: (problems.append(f"dialog: {dialog.message}"), dialog.dismiss()))
        yield context.new_page()
    assert problems == []
