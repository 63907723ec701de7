"""The example in the queue's README works as printed."""

from tests.docs.pages import assert_pasted


def test_the_queue_works_without_an_engine():
    assert_pasted("queue/README.md#use-it-without-an-engine")
