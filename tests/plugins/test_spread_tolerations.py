"""Under ``nodeTaintsPolicy: Honor``, a pod's tolerations decide which domains its spread constraint counts."""

import pytest

from gangsched import Engine
from tests.scheduler.why.manifests import node, pod


@pytest.mark.parametrize("order", [("plain", "tolerant"), ("tolerant", "plain")])
def test_pods_with_different_tolerations_share_no_kept_counts(order):
    constraint = {
        "maxSkew": 1,
        "topologyKey": "kubernetes.io/hostname",
        "whenUnsatisfiable": "DoNotSchedule",
        "labelSelector": {"matchLabels": {"app": "web"}},
        "nodeTaintsPolicy": "Honor",
    }
    web = {"gpus": 0, "meta": {"labels": {"app": "web"}}, "topologySpreadConstraints": [constraint]}
    engine = Engine()
    engine.apply(node("open"), node("tainted", taints=[{"key": "spot", "effect": "NoSchedule"}]))
    engine.apply(pod("running", nodeName="open", **web), pod("plain", **web))
    engine.apply(pod("tolerant", tolerations=[{"key": "spot", "operator": "Exists"}], **web))
    feasible = {name: [each.node for each in engine.explain(name).nodes if each.feasible] for name in order}
    assert feasible == {"plain": ["open"], "tolerant": ["tainted"]}
