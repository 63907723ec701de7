"""``--slowdown`` warns that ties by name keep a job's pods together."""

import pytest

from gangsched import replay_trace


@pytest.mark.parametrize(
    ("gpus", "options", "warnings"),
    [
        (16, {}, 1),
        (16, {"policy": "volcano"}, 1),
        (16, {"seed": 1, "resample": "jobs"}, 1),
        (16, {"seed": 1, "resample": "chance"}, 0),
        (8, {"pod_per_gpu": True, "policy": "fifo"}, 0),
        (16, {"topology": "rack"}, 0),
        (16, {"topology": "rack", "policy": "volcano"}, 0),
        (16, {"topology": "rack", "policy": "kueue-topology"}, 0),
        (16, {"nodes": "4x8gpu,rack=4"}, 0),
        (16, {"nodes": "4x8gpu,rack=1"}, 0),
    ],
)
def test_it_warns_once_if_the_order_of_the_nodes_matters(gpus, options, warnings):
    notes, rows = [], [{"submit": time, "duration": 60, "gpus": gpus} for time in (0, 10)]
    replay_trace(rows, **{"nodes": "4x8gpu,rack=2", **options}, slowdown="rack=2", on_note=notes.append)
    assert sum("--seed 1 --resample chance" in note for note in notes) == warnings
