"""The text of ``--policy``, and the options that each policy's run gets."""

from pathlib import Path

import pytest
from attrs import evolve

from gangsched import Engine, InputError, ReplayOptions
from gangsched.experiments.judging.removed_objects import with_removed_objects
from gangsched.experiments.running.policies import named_policies, parse_policy
from tests import kueue_manifests as kueue


@pytest.fixture(autouse=True)
def files(jobs_csv):
    for name in ("a.yaml", "b.yaml", "a+b.yaml", "gangs=none.yaml", "mine.py"):
        Path(name).touch()


@pytest.mark.parametrize(
    "text, options",
    [
        ("fifo+fifo+on-release", dict(policy="fifo", retry="on-release")),
        ("a.yaml+b.yaml", dict(config=["a.yaml", "b.yaml"])),
        ("a+b.yaml", dict(config=["a+b.yaml"])),
        ("kube+gangs=none.yaml", dict(policy="kube", config=["gangs=none.yaml"])),
        ("mine.py:Pack+GPUSharing", dict(plugins=["mine.py:Pack", "GPUSharing"])),
        ("scale-down-after=5m+gangs=flat+gangs=none", dict(scale_down_after="5m", gangs="none")),
        ("nodes=1x8gpu+nodes=a.yaml+nodes=2x4gpu", dict(nodes=["1x8gpu", "a.yaml", "2x4gpu"])),
        ("speed=A=2+speed=B=3", dict(speed=["A=2", "B=3"])),
        ("nodes=1x8gpu+nodes=+mtbf=", dict(nodes=None, mtbf=None)),
        ("queues=-+pool=0..2x8gpu", dict(queues="-", pool="0..2x8gpu")),
    ],
)
def test_the_parts_of_a_policy(text, options):
    assert parse_policy(text) == options


ANY_PART = "a configuration file, FILE.py:CLASS or an option such as gangs=none"


@pytest.mark.parametrize(
    "text, message",
    [
        ("mine.py", f'found text "mine.py", but expected kube, .*{ANY_PART}'),
        ("until=1h", f'found text "until=1h", but expected kube, .*{ANY_PART}'),
        ("gangs", f'found text "gangs", but expected kube, .*{ANY_PART}'),
        (
            "backoff+on-release",
            "found backoff and on-release, but expected one of them; repeat --policy to compare them",
        ),
        ("queues=1x8gpu", 'found queues=text "1x8gpu", which does not exist, but expected a file$'),
        ("nodes=8gpu", 'found nodes=text "8gpu", which does not exist, but expected a file, or a count and a shape'),
        ("pool=c.yaml", 'found pool=text "c.yaml", but expected'),
    ],
)
def test_a_part_that_means_nothing_is_refused(text, message):
    with pytest.raises(InputError, match=f"^--policy: {message}"):
        parse_policy(text)


def test_a_missing_table_of_speeds_is_refused():
    with pytest.raises(InputError, match=r"absent\.csv"):
        parse_policy("speed=absent.csv")


@pytest.mark.parametrize("policies", [[], {}, {"a": {}, "b": "fifo"}])
def test_policies_are_names_or_options_for_each_name(policies):
    with pytest.raises(InputError, match=r"^policies: found .* one or more names, or a dict of options for each name$"):
        named_policies(policies, ReplayOptions())


def test_a_policy_overrides_the_common_options_and_adds_to_the_plugins():
    common = ReplayOptions(policy="sjf", plugins=["A"], gangs="none", mtbf="1d")
    notes = []
    named = named_policies(
        ["fifo+GPUSharing+mtbf=", "gangs=flat"], ReplayOptions(**common.keywords(), on_note=notes.append)
    )
    assert [(each.policy, each.plugins, each.gangs, each.mtbf) for each in named.values()] == [
        ("fifo", ("A", "GPUSharing"), "none", None),
        ("sjf", ("A",), "flat", "1d"),
    ]
    assert notes == []


@pytest.mark.parametrize(
    "policies, common, boots",
    [
        (["kube", "pool=0..2x8gpu"], {}, [None, "1m"]),
        (["kube", "pool=0..2x8gpu+boot=2m"], {}, ["1m", "2m"]),
        (["kube", "pool=0..2x8gpu+boot=2m", "pool=0..4x8gpu"], {}, [None, "2m", "1m"]),
        (["boot=3m", "pool=0..2x8gpu"], {}, ["3m", "1m"]),
        (["kube", "pool="], dict(pool="0..2x8gpu"), ["1m", None]),
        (["kube", "fifo"], {}, ["1m", "1m"]),
    ],
)
def test_a_fixed_cluster_keeps_a_common_boot_time_only_to_warn_that_no_pool_uses_it(policies, common, boots):
    assert [each.boot for each in named_policies(policies, ReplayOptions(boot="1m", **common)).values()] == boots


def test_a_later_file_lacks_the_local_queues_that_an_earlier_one_has():
    def placed(name):
        return kueue.kueue("LocalQueue", name, clusterQueue="lab") | {"metadata": {"name": name, "namespace": "team"}}

    runs = [ReplayOptions(policy="kueue", queues=[*map(placed, names)]) for names in ("ab", "ac")]
    assert [run.removed_objects for run in with_removed_objects(runs)] == [(), ("LocalQueue/team/b",)]


@pytest.mark.parametrize(
    "policy, in_kueue, removed",
    [("kueue", None, True), (None, True, True), (None, False, False), ("fifo", None, False)],
)
def test_only_a_run_under_kueue_lacks_the_objects_that_an_earlier_one_has(policy, in_kueue, removed):
    queues = [kueue.flavor(), *kueue.queue("lab", 8)]
    config = None if in_kueue is None else evolve(Engine().config, queues_in_kueue=in_kueue)
    first = ReplayOptions(policy="kueue", queues=[*queues, kueue.priority_class(9)])
    runs = [first, evolve(first, queues=queues), ReplayOptions(policy=policy, config=config, queues=list(queues))]
    lacking = ("WorkloadPriorityClass/default/p9",)
    assert [run.removed_objects for run in with_removed_objects(runs)] == [(), lacking, lacking * removed]
