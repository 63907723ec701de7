import json

import pytest

from gangsched.cli.indented_json import json_pieces
from gangsched_framework.objects import EntityKey

KEY = EntityKey("pod/a/b")
VALUES = [None, True, 2**70, 1e-7, float("inf"), 'a"\\\né', KEY, [], {}, (1, [2]), {1: {"a": 2}}, {KEY: [KEY]}]


@pytest.mark.parametrize("value", VALUES, ids=repr)
def test_it_writes_what_the_standard_library_writes(value):
    for document in (value, {"a": value, "b\n": {"c": {"d": value, "e": [value, {"f": value}]}, "g": value}}):
        assert "".join(json_pieces(document)) == json.dumps(document, indent=2, ensure_ascii=False)
