"""Under HDRF, a pod that names a department instead of a Queue takes nothing from that department."""

import pytest

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod, make_pods, make_queue


def submit_stray(engine):
    engine.apply(make_pod("stray").in_queue("research").requests(gpu=1).obj())
    engine.run()


@pytest.mark.parametrize("mode", ["paper", "upstream"])
@pytest.mark.parametrize("stray", ["first", "later", "deleted"])
@pytest.mark.parametrize("path", [("root/research/vision", "1/3/1"), ("root/research", "1/3")], ids=["below", "at"])
def test_the_department_keeps_its_weight_also_in_a_fork_and_a_checkpoint(path, stray, mode, tmp_path):
    engine = Engine(policy="hdrf", plugin_args={"HDRF.mode": mode})
    engine.apply(make_node("n").capacity(gpu=8, pods=110).obj(), make_queue("vision").hierarchy(*path).obj())
    engine.apply(make_queue("web").hierarchy("root/product/web", "1/1/1").obj())
    if stray == "later":  # the tree of shares is built without the stray pod
        engine.apply(make_pod("early").in_queue("web").obj())
        engine.run()
    submit_stray(engine)
    if stray == "deleted":
        engine.delete("stray")
    engine.save(tmp_path / "saved")

    for each in (engine.fork(), Engine.load(tmp_path / "saved"), engine):
        each.apply(make_pods(8, queue).in_queue(queue).requests(gpu=1).obj() for queue in ("vision", "web"))
        each.run()
        assert sum("vision" in pod for pod in each.bindings) == 6
        assert "default/stray" not in each.bindings
        assert not [line for line in each.warnings if "vision" in line and "HDRF" in line]
