import pytest

from gangsched_framework.amount_text import natural_number
from gangsched_framework.volcano.reasons import Limit


@pytest.mark.parametrize(
    ("resource", "amount", "text"),
    [
        ("memory", 10800 * 2**30, "10.547Ti"),
        ("memory", 600, "600"),
        ("cpu", 0.25, "0.25"),
        ("cpu", 2e6, "2,000,000"),
        ("ephemeral-storage", 2**31, "2Gi"),
    ],
)
def test_an_amount_has_no_exponent(resource, amount, text):
    assert natural_number(resource, amount) == text
    assert str(Limit("capability", "q", resource, 1, 1, amount)).endswith(f"limit of {text}")
