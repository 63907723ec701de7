"""The text of ``Engine.why`` does not say that a job runs before the engine has bound it."""

import json

from gangsched_framework.objects import Pool
from gangsched_framework.testing import make_node, make_pod
from tests.grove_manifests import loaded, nodes, pod, scaled_set
from tests.scheduler.cli.command import gangsched


def test_a_job_that_fits_will_start_and_its_document_is_that_of_the_run():
    engine = loaded(nodes(1), pod("p", 8))
    before = engine.why("p")
    engine.run()
    head = "pod/default/p will start in the next cycle (0/1 pods bound now, 1 then)"
    assert before.text().splitlines()[:2] == [head, "  It will be on a0."]
    assert "is running (1/1 pods bound)" in engine.why("p").text()
    assert before.document() == engine.why("p").document()


def test_a_job_may_start_in_part_or_grow():
    engine = loaded(nodes(2), scaled_set(2))
    assert "will partly start in the next cycle (0/5 pods bound now, 3 then)" in engine.why("pcs/s").text()
    engine.run()
    engine.apply(nodes(0, 2))
    text = engine.why("pcs/s").text()
    assert "will start more pods in the next cycle, 2s from now (3/5 pods bound now, 5 then)" in text
    for bound in (3, 3, 5):  # the tree is in backoff
        engine.run_ready()
        assert len(engine.bindings) == bound
        engine.advance(1)


def test_a_job_that_needs_victims_or_a_new_node_starts_in_a_later_cycle():
    full = loaded(nodes(1), pod("low", 8))
    full.run()
    for engine in (full, loaded(Pool("a", make_node("a").capacity(gpu=8, pods=9).obj(), 1, boot=0))):
        engine.apply(make_pod("p").priority(9).requests(gpu=8).obj())
        assert "will start in a later cycle" in engine.why("p").text()
        engine.step()
        assert "default/p" not in engine.bindings


def test_the_command_answers_for_the_end_of_a_run():
    assert "is running" in gangsched("why", "p", "-f", "-", "--nodes", "1x8gpu", stdin=json.dumps(pod("p", 8))).stdout
