"""volcano-scheduler.conf, plain and in a ConfigMap."""

import json
import textwrap

import pytest
from click.testing import CliRunner

from gangsched import Engine, GangschedError
from gangsched.cli.config import view
from gangsched.config import load_config

CONF = """\
actions: "enqueue, allocate"
tiers:
- plugins:
  - name: gang
    enablePreemptable: false
  - name: binpack
    arguments:
      binpack.weight: 10
"""
KUBE = "apiVersion: kubescheduler.config.k8s.io/v1\nkind: KubeSchedulerConfiguration\npodMaxBackoffSeconds: 7\n"


def config_map(text):
    return "apiVersion: v1\nkind: ConfigMap\ndata:\n  any.conf: |\n" + textwrap.indent(text, "    ")


@pytest.fixture
def saved(tmp_path):
    def save(text, name="c"):
        (tmp_path / name).write_text(text)
        return str(tmp_path / name)

    return save


@pytest.mark.parametrize(
    "text",
    [
        CONF,
        "\ufeff" + config_map(CONF).replace("\n", "\r\n"),
        "kind: Service\n---\n" + config_map("other: 1\n") + "---\n" + config_map(CONF),
        json.dumps({"kind": "List", "items": [{"kind": "ConfigMap", "data": {"x": CONF}}]}),
    ],
    ids=["plain", "windows", "installer", "kubectl-json"],
)
def test_every_wrapping_gives_the_same_tiers(saved, text):
    config = load_config(saved(text))
    [(gang, binpack)] = config.volcano.tiers
    assert (config.volcano.actions, config.warnings) == (("enqueue", "allocate"), ())
    assert (gang.disabled, binpack.arguments) == (("enablePreemptable",), {"binpack.weight": 10})


@pytest.mark.parametrize(
    "old, new, line, text",
    [
        ("allocate", "alocate", 1, 'did you mean "allocate"'),
        ("tiers", "tier", 2, 'did you mean "tiers"'),
        ("gang", "Gang", 4, 'did you mean "gang"'),
        ("enablePre", "enabledPre", 5, 'did you mean "enablePreemptable"'),
        ("false", "3", 5, "but expected true or false"),
        ("name: binpack", "name: gang", 6, "listed twice"),
        ('"enqueue, allocate"', "[allocate]", 1, "but expected text such as"),
    ],
)
def test_a_mistake_is_refused_with_its_line(saved, old, new, line, text):
    for content, at in ((CONF, line), (config_map(CONF), line + 4)):
        with pytest.raises(GangschedError, match=f"c:{at}: .*{text}"):
            load_config(saved(content.replace(old, new)))


@pytest.mark.parametrize(
    "old, new, text",
    [
        ("gang", "tdm", 'plugin "tdm" is not implemented'),
        ("enqueue", "shuffle", 'action "shuffle" is not implemented'),
        ("weight", "wieght", 'did you mean "binpack.weight"'),
        ("10", '"10"', "is ignored, as in Volcano"),
    ],
)
def test_what_has_no_effect_gets_a_warning(saved, old, new, text):
    [warning] = load_config(saved(CONF.replace(old, new))).warnings
    assert text in warning


def test_one_configuration_for_each_scheduler(saved):
    result = CliRunner().invoke(view, ["-c", saved(CONF), "-c", saved(config_map(KUBE), "k"), "-o", "json"])
    shown = json.loads(result.stdout)
    assert shown["podMaxBackoffSeconds"] == 7
    assert shown["volcano"]["tiers"][0]["plugins"][0] == {"name": "gang", "enablePreemptable": False, "arguments": {}}


def test_a_kube_profile_named_volcano_excludes_sessions(saved):
    kube = saved(KUBE + "profiles: [{schedulerName: volcano}]", "k")
    assert list(Engine(kube).core.frameworks) == ["volcano"]
    with pytest.raises(GangschedError, match="both serve schedulerName volcano"):
        Engine([kube, saved(CONF)])


def test_a_config_map_without_a_configuration_is_refused(saved):
    with pytest.raises(GangschedError, match=r"its data has any\.conf"):
        load_config(saved(config_map("other: 1\n")))
