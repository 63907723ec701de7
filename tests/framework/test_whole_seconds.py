"""A duration in whole seconds is parsed without decimals, and follows the same rules as any other."""

import pytest

from gangsched_framework.durations import SECOND, parse_duration


@pytest.mark.parametrize("digits", ["0", "007", "300", "999999999", "9223372036"])
def test_whole_seconds_equal_their_decimal_form(digits):
    assert parse_duration(f"{digits}s") == parse_duration(f"{digits}.0s") == int(digits) * SECOND


@pytest.mark.parametrize("text", ["9223372037s", "s", "-1s", "1_0s", " 1s", "1s\n", "\u0663s"])
def test_a_number_that_is_too_large_or_malformed_is_refused(text):
    with pytest.raises(ValueError, match=r"beyond|with units"):
        parse_duration(text)
