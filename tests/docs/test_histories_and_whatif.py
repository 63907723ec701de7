"""The examples that open the pages on histories and ``whatif`` print what they show."""

import pytest

from tests.docs.pages import assert_shown, follow


@pytest.mark.quick(only=["whatif"])
@pytest.mark.parametrize("page", ["histories", "whatif"])
def test_the_opening_example_works_in_an_empty_folder(page, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (step,) = follow(f"docs/reference/{page}.md")
    assert_shown(*step)
