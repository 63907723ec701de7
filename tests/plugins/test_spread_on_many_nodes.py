"""PodTopologySpread normalises many raw scores at once, with the result that it gives one by one."""

import numpy as np
import pytest

from gangsched_plugins.pod_topology_spread.columnar import FEW, _normalized


@pytest.mark.parametrize("times", [1, FEW], ids=["few", "many"])
@pytest.mark.parametrize(
    ("raw", "kept", "expected"),
    [
        ([1.4, 2.5, 7.0], None, [100, 71, 14]),
        ([0.0, 2.0, 3.0, 4.0], [False, True, True, False], [100, 66]),
        ([0.0, 0.4], None, [100, 100]),
    ],
    ids=["a half rounds up", "only kept nodes set the range", "all are empty"],
)
@pytest.mark.quick(every=1)
def test_the_emptiest_domain_scores_highest(raw, kept, expected, times):
    mask = None if kept is None else np.array(kept * times)
    scores = _normalized(np.array(raw * times), mask)
    assert (scores if mask is None else scores[mask]).tolist() == expected * times
