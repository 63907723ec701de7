"""A subclass of ``Engine`` may start anew, and keep attributes of its own."""

from gangsched import Engine
from gangsched_framework.testing import make_node, make_pod


def run_one_pod(engine, gpus):
    engine.apply(make_node("n1").capacity(gpu=gpus, pods=110).obj(), make_pod("p").requests(gpu=8).obj())
    engine.run()
    return engine.bindings


def test_an_engine_that_starts_anew_has_new_bindings():
    engine = Engine()
    first = run_one_pod(engine, gpus=8)
    engine.__init__()
    assert run_one_pod(engine, gpus=4) == {}
    assert first == {"default/p": "n1"}


def test_a_subclass_keeps_its_own_attribute_for_bindings():
    class Recording(Engine):
        def __init__(self):
            self._bindings = ["mine"]
            super().__init__()

    engine = Recording()
    held = run_one_pod(engine, gpus=8)
    engine.reconfigure(engine.config)
    assert engine.bindings is held
    assert engine._bindings == engine.fork()._bindings == ["mine"]
