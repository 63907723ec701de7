"""One object serves as a controller and as a plugin, so that a plugin has event handlers."""

import pytest

from gangsched import Engine, GangschedError, replay_trace
from gangsched.controllers import Controller
from gangsched_framework.api import Pod, unschedulable
from gangsched_framework.testing import make_node, make_pod


class AtMostTwo(Controller):
    """Refuses every node while more than two pods exist."""

    def __init__(self, most=2):
        self.most, self.pods, self.restored = most, [], False

    def applied(self, obj):
        if isinstance(obj, Pod):
            self.pods.append(obj.name)

    def deleted(self, obj):
        self.pods.remove(obj.name)

    def filter(self, state, pod, node):
        return unschedulable("too many pods") if len(self.pods) > self.most else None

    def export_state(self):
        return self.pods

    def restore_state(self, state):
        assert not self.restored, "one object has one state"
        self.pods, self.restored = state, True


def config(*args):
    profiles = [
        {"schedulerName": name, "pluginConfig": [{"name": "AtMostTwo", "args": each}]}
        for name, each in zip(("default-scheduler", "other"), args, strict=False)
    ]
    return {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration", "profiles": profiles}


def with_pods(engine, names):
    engine.apply(make_node("n").capacity(pods=110).obj(), *(make_pod(name).obj() for name in names))
    engine.run()
    return engine


@pytest.mark.quick(only=["<lambda>0"])
@pytest.mark.parametrize(
    "make",
    [
        lambda: Engine(plugins=[AtMostTwo]),
        lambda: Engine(plugins=[AtMostTwo()]),
        lambda: Engine(config({}, {}), plugins=[AtMostTwo]),
    ],
)
def test_the_filter_sees_what_the_handlers_heard_also_in_a_fork(make):
    engine = with_pods(make(), "a")
    fork = with_pods(engine.fork(), "b")
    assert sorted(fork.bindings) == ["default/a", "default/b"]
    assert sorted(with_pods(fork, "c").bindings) == ["default/a", "default/b"]


def test_its_state_is_in_a_checkpoint(tmp_path):
    with_pods(Engine(plugins=[AtMostTwo]), "ab").save(tmp_path / "saved")
    assert len(with_pods(Engine.load(tmp_path / "saved", plugins=[AtMostTwo]), "c").bindings) == 2


def test_it_takes_arguments_which_all_profiles_must_share():
    assert with_pods(Engine(config({"most": 1}), plugins=[AtMostTwo]), "ab").bindings == {}
    with pytest.raises(GangschedError, match="same args"):
        Engine(config({"most": 1}, {"most": 2}), plugins=[AtMostTwo])


def test_its_sort_key_orders_a_replay():
    class ShortestFirst(Controller):
        def sort_key(self, job):
            return job.duration

    jobs = [{"name": f"j{at}", "submit": at, "duration": time, "gpus": 8} for at, time in enumerate((100, 50, 10))]
    replay = replay_trace(jobs, "1x8gpu", policy="fifo", plugins=[ShortestFirst])
    assert [job["placed"] for job in replay.jobs] == [0, 110, 100]


def test_a_controller_with_a_helper_named_score_stays_a_controller():
    class Helped(Controller):
        def score(self, pod):
            return 1

    warnings = []
    engine = with_pods(Engine(plugins=[Helped], on_warning=warnings.append), "a")
    assert engine.bindings == {"default/a": "n"}
    assert "score takes 1 argument" in warnings[0]


def test_a_checkpoint_from_before_its_plugin_methods_counted_still_opens(tmp_path):
    earlier = type("AtMostTwo", (AtMostTwo,), {"filter": None})
    with_pods(Engine(plugins=[earlier]), "ab").save(tmp_path / "saved")
    assert len(with_pods(Engine.load(tmp_path / "saved", plugins=[AtMostTwo]), "c").bindings) == 3
