"""Each reader of JSON refuses the same faults."""

import pytest

from gangsched.documents.strict_json import MAX_DEPTH, refuse_deep_nesting
from gangsched.documents.strict_yaml import parse
from gangsched.manifests.reading.json_documents import JsonReader
from gangsched.traces.native.json_lines import parse_line
from gangsched_framework.errors import InputError


def refuse_repeated(key, line):
    raise InputError("f", line, f"{key} is repeated")


READERS = {
    "configuration": lambda text: parse(text, "f")[0],
    "manifest": lambda text: next(JsonReader(text, "f", refuse_repeated).pieces()).content,
    "event": parse_line,
}
FAULTS = {
    "a key twice": '{"a": [{"b": 1, "c": 2, "b": 3}]}',
    "a lone surrogate": '{"a": [{"b": "x\\ud800"}]}',
    "a lone surrogate in a key": '{"a": {"\\uDC00": 1}}',
}


@pytest.mark.parametrize("reader", READERS)
@pytest.mark.parametrize("fault", FAULTS)
def test_a_fault_is_refused_at_any_depth(reader, fault):
    with pytest.raises(InputError):
        READERS[reader](FAULTS[fault])


@pytest.mark.parametrize("reader", ["manifest", "event"])  # a configuration is YAML, in which NaN is text
@pytest.mark.parametrize("constant", ["NaN", "Infinity", "-Infinity"])
def test_a_number_must_be_finite(reader, constant):
    with pytest.raises(InputError, match=f"found {constant}, but expected finite numbers"):
        READERS[reader](f'{{"a": [{constant}]}}')


@pytest.mark.parametrize("reader", READERS)
def test_a_whole_pair_is_one_character(reader):
    assert READERS[reader]('{"a": "\\ud83d\\ude00"}') == {"a": "\U0001f600"}


def test_the_deepest_nesting_is_allowed_and_one_more_level_is_not():
    value = []
    for _ in range(MAX_DEPTH - 1):
        value = [value]
    refuse_deep_nesting(value)
    with pytest.raises(InputError, match="at most 100 levels"):
        refuse_deep_nesting({"a": value})
