"""A checkpoint keeps the containers that an agent's state is made of."""

from collections import Counter, OrderedDict, defaultdict, deque

import numpy as np
import pytest

from gangsched import Engine, GangschedError


class Agent:
    def __init__(self, memory=None):
        self.memory = memory

    def score(self, state, pod, node):
        return 0

    def export_state(self):
        return self.memory

    def restore_state(self, state):
        self.memory = state


def test_values_come_back_with_their_types(tmp_path):
    arrays = [np.array([[0.1, np.inf]], np.float32), np.zeros((0, 3), bool)]
    memory = [Counter("aab"), OrderedDict(b=1), defaultdict(float, {(1, "n"): 0.5}), deque([1], 5), *arrays]
    memory.append(frozendict(a=1))
    Engine(plugins=[Agent(memory)]).save(tmp_path / "saved")
    Engine.load(tmp_path / "saved", plugins=[agent := Agent()])
    assert repr(agent.memory) == repr(memory)


def test_a_file_never_names_a_users_function(tmp_path):
    with pytest.raises(GangschedError, match="defaultdict"):
        Engine(plugins=[Agent(defaultdict(lambda: 1))]).save(tmp_path / "saved")


def test_a_checkpoint_given_as_a_manifest_is_recognised(tmp_path):
    Engine().save(tmp_path / "saved.json.gz")
    with pytest.raises(GangschedError, match="this is a checkpoint"):
        Engine().apply(tmp_path / "saved.json.gz")


def test_an_event_trace_given_as_a_manifest_is_recognised(tmp_path):
    (tmp_path / "day.jsonl").write_text('{"gangsched_trace": 1}\n{"t": 0, "delete": "pod/p"}\n')
    with pytest.raises(GangschedError, match=r"day\.jsonl:1: this is an event trace"):
        Engine().apply(tmp_path / "day.jsonl")
