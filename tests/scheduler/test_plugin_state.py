"""No copy of an engine loses the attributes of a plugin class in silence."""

import pickle
import random
import threading
from dataclasses import dataclass, field

import pytest

from gangsched import Engine, GangschedError, make_node, make_pod
from gangsched_framework.api import unresolvable
from gangsched_framework.errors import GangschedWarning


class Licences:
    """Lets two pods start."""

    def __init__(self):
        self.holders = set()
        self.take = self.holders.add

    def filter(self, state, pod, node):
        if len(self.holders) >= 2:
            return unresolvable("no licence is left")

    def post_bind(self, pod, node_name):
        self.take(pod.key)


class ExportsNothing(Licences):
    def export_state(self):
        return None

    def restore_state(self, state): ...


def with_one_pod(plugin):
    engine = Engine(plugins=[plugin])
    engine.apply([make_node(name).capacity(cpu=4).obj() for name in "mn"], make_pod("a").obj())
    engine.run()
    return engine


def reconfigured(engine):
    engine.reconfigure(engine.config)
    return engine


COPIES = {
    "fork": Engine.fork,
    "fork of a fork": lambda engine: engine.fork().fork(),
    "pickle": lambda engine: pickle.loads(pickle.dumps(engine)),
    "reconfigure": reconfigured,
}


@pytest.mark.parametrize("copy", COPIES.values(), ids=COPIES)
def test_a_copy_goes_on_with_the_changed_attributes(copy):
    engine = copy(with_one_pod(Licences))
    engine.apply(make_pod("b").obj(), make_pod("c").obj())
    engine.run()
    assert list(engine.bindings) == ["default/a", "default/b"]


def test_a_fork_does_not_change_the_attributes_of_its_original():
    engine = with_one_pod(Licences)
    for each, name in ((engine.fork(), "b"), (engine, "c")):
        each.apply(make_pod(name).obj())
        each.run()
        assert list(each.bindings) == ["default/a", f"default/{name}"]


def test_a_fork_draws_the_random_numbers_of_its_original():
    class Dice:
        def __init__(self):
            self.dice = random.Random(1)

        def score(self, state, pod, node):
            return self.dice.randrange(100)

    engine = with_one_pod(Dice)
    copies = engine.fork(), engine
    for each in copies:
        each.apply([make_pod(f"p{number}").obj() for number in range(20)])
        each.run()
    assert copies[0].bindings == copies[1].bindings


@pytest.mark.parametrize("make", [threading.Lock, lambda: (n for n in range(9))], ids=["lock", "generator"])
def test_a_fork_names_the_attributes_if_one_of_them_cannot_be_copied(make):
    class Stateful:
        def score(self, state, pod, node):
            self.is_filled, self.memory = True, make()
            return 0

    with pytest.warns(GangschedWarning, match="starts without is_filled, memory;"):
        with_one_pod(Stateful).fork()


def test_save_refuses_and_leaves_the_old_file_until_the_plugin_says_what_to_export(tmp_path):
    path = tmp_path / "saved"
    path.write_text("old")
    with pytest.raises(GangschedError, match='would lose holders of plugin "Licences"; define export_state'):
        with_one_pod(Licences).save(path)
    assert path.read_text() == "old"
    with_one_pod(ExportsNothing).save(path)
    assert list(Engine.load(path, plugins=[ExportsNothing]).bindings) == ["default/a"]


@dataclass(slots=True)
class Diary:
    seen: list = field(default_factory=list)


@pytest.mark.parametrize(
    "make, change",
    [
        (lambda: random.Random(1), lambda dice: dice.random()),
        (lambda: {"a": 0}, lambda counts: counts.update(a=1)),
        (lambda: (n for n in range(9)), next),
        (Diary, lambda diary: diary.seen.append(1)),
    ],
)
def test_a_change_in_place_is_noticed(make, change, tmp_path):
    class Stateful:
        def __init__(self, args, handle):
            self.handle, self.fixed, self.memory = handle, make(), make()

        def score(self, state, pod, node):
            change(self.memory)
            return 0

    with pytest.raises(GangschedError, match="would lose memory of"):
        with_one_pod(Stateful).save(tmp_path / "saved")


class OneTicket:
    """Lets one pod start."""

    def __init__(self):
        self.ticket = "unused"

    def filter(self, state, pod, node):
        if not hasattr(self, "ticket"):
            return unresolvable("the ticket is used")

    def post_bind(self, pod, node_name):
        del self.ticket


@pytest.mark.parametrize("copy", COPIES.values(), ids=COPIES)
def test_a_deleted_attribute_stays_deleted_in_a_copy(copy):
    engine = copy(with_one_pod(OneTicket))
    engine.apply(make_pod("b").obj())
    engine.run()
    assert list(engine.bindings) == ["default/a"]


def test_save_refuses_a_deleted_attribute(tmp_path):
    with pytest.raises(GangschedError, match='ticket of plugin "OneTicket"'):
        with_one_pod(OneTicket).save(tmp_path / "saved")
