"""A plugin behaves the same as a class, a file, a module path and an entry point."""

import sys
from importlib import import_module
from importlib.metadata import EntryPoint

import pytest

from gangsched import ConfigurationError, Engine, PluginError
from gangsched_framework import registry
from gangsched_framework.testing import make_node, make_pod

SOURCE = """
from dataclasses import dataclass
from gangsched.controllers import Controller
from gangsched_framework.api import unresolvable

{head}
    {constructor}

    def filter(self, state, pod, node):
        return None if node.name == self.zone else unresolvable("wrong zone")

class Outer:
    Inner = Zone

@dataclass
class Counts(Controller):
    limit: int = 1
"""
KEYWORDS = "def __init__(self, zone='b', label='zone'): self.zone = zone"
CONSTRUCTORS = {
    "args and handle": "def __init__(self, args, handle): self.zone = handle.clock and args.get('zone', 'b')",
    "with defaults": "def __init__(self, args=None, handle=None): self.zone = handle.clock and args.get('zone', 'b')",
    "other names": "def __init__(self, args=None, h=None): self.zone = h.clock and args.get('zone', 'b')",
    "any positional": "def __init__(self, *given): self.zone = given[0].get('zone', 'b')",
    "one keyword": "def __init__(self, zone='b'): self.zone = zone",
    "two keywords": KEYWORDS,
    "defaults of None": "def __init__(self, zone=None, label=None): self.zone = label or zone or 'b'",
    "a keyword named kind": "def __init__(self, zone='b', kind=''): self.zone = zone + kind",
    "keyword-only": "def __init__(self, *, zone='b'): self.zone = zone",
    "any keyword": "def __init__(self, **given): self.zone = given.get('zone', 'b')",
    "dataclass": "zone: str = 'b'; label: str = 'zone'",
    "none": "zone = 'b'",
}
WAYS = ("class", "file", "module", "installed name", "installed class", "installed and configured")
TYPE_META = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "ZoneArgs"}


@pytest.fixture
def arrive(tmp_path, monkeypatch):
    """Return a function that writes the plugin, installs it if the way says so, and returns ``plugins``."""

    def plugins(way, constructor, name="Zone", target="Zone"):
        head = "@dataclass\nclass Zone:" if constructor == CONSTRUCTORS["dataclass"] else "class Zone:"
        (file := tmp_path / "zones.py").write_text(SOURCE.format(head=head, constructor=constructor))
        monkeypatch.syspath_prepend(tmp_path)
        points = [EntryPoint(name, f"zones:{target}", registry.ENTRY_POINT_GROUP)] if "installed" in way else []
        monkeypatch.setattr(registry, "entry_points", lambda group: points)
        forms = {"class": import_module("zones").Zone, "file": f"{file}:Zone", "module": "zones:Zone", "name": name}
        return [] if way == "installed and configured" else [forms[way.removeprefix("installed ")]]

    yield plugins
    sys.modules.pop("zones", None)


def chosen(plugins, **args):
    profile = {"pluginConfig": [{"name": "Zone", "args": args}]}
    if not plugins:
        profile["plugins"] = {"multiPoint": {"enabled": [{"name": "Zone"}]}}
    engine = Engine({**TYPE_META, "kind": "KubeSchedulerConfiguration", "profiles": [profile]}, plugins=plugins)
    engine.apply([make_node(name).capacity(pods=1).obj() for name in "abc"], make_pod("p").obj())
    return engine.fork().step().pods["default/p"].node


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("form", CONSTRUCTORS)
def test_each_constructor_works_by_each_way(arrive, form, way):
    plugins = arrive(way, CONSTRUCTORS[form])
    assert chosen(plugins, **TYPE_META) == "b"
    if form != "none":
        assert chosen(plugins, zone="c") == "c"


@pytest.mark.parametrize("way", WAYS)
def test_an_unknown_argument_gets_a_hint(arrive, way):
    plugins = arrive(way, KEYWORDS)
    with pytest.raises(ConfigurationError, match='no argument "zoen"; did you mean "zone"'):
        chosen(plugins, zoen="c")
    with pytest.raises(ConfigurationError, match='no argument "kind"; it takes zone, label'):
        chosen(plugins, kind="spot")


@pytest.mark.parametrize("way", WAYS[3:])
@pytest.mark.parametrize("first, second", [("config", "x"), ("x", "fw"), ("plugin_args", "x"), ("x", "y")])
def test_an_installed_class_still_gets_args_and_handle_under_other_names(arrive, way, first, second):
    constructor = f"def __init__(self, {first}=None, {second}=None): self.zone = {second}.clock and {first}['zone']"
    assert chosen(arrive(way, constructor), zone="c") == "c"


@pytest.mark.parametrize(
    "rest, got",
    [
        ("x=None, y=None): self.zone = 'b' if y and y.clock else 'a'", "(args, handle)"),
        ("x=None, y=None): self.zone = x.get('zone', 'b')", "(args, handle)"),
        ("x=..., y=object()): self.zone = y.clock and 'b'", "(args, handle)"),
        ("zone_a=None, zone_b=None): self.zone = zone_b or 'b'", "its defaults"),
        ("config=None, zone: str | None = None): self.zone = zone or 'b'", None),
        ("x=None, y: 'Handle' = None): self.zone = y and 'b'", None),
        ("*, x=None, y=None): self.zone = y or 'b'", None),
    ],
)
def test_a_warning_says_what_a_doubtful_constructor_got(arrive, rest, got):
    plugins = arrive("installed name", f"def __init__(self, {rest}")
    assert chosen(plugins) == "b"
    assert [f"and got {got};" in text for text in Engine(plugins=plugins).warnings] == ([True] if got else [])


def test_a_session_plugin_gets_that_warning_too(arrive):
    methods = "def __init__(self, x=None, y=None): pass\n    def on_session_open(self, session): pass"
    plugins = arrive("installed name", methods)
    del import_module("zones").Zone.filter
    assert "got its defaults" in "".join(Engine(policy="volcano", plugins=plugins).warnings)


def test_an_error_after_a_wrong_choice_names_the_fix(arrive):
    constructor = "def __init__(self, x=None, y=None): self.x = x\n    zone = property(lambda self: self.x.get('zone'))"
    with pytest.raises(PluginError, match="name the two parameters args and handle"):
        chosen(arrive("installed name", constructor))


def test_a_misspelt_keyword_does_not_change_the_form(arrive):
    with pytest.raises(ConfigurationError, match='did you mean "zone"'):
        chosen(arrive("installed name", CONSTRUCTORS["defaults of None"]), zoen="c")


@pytest.mark.parametrize("before", ["config=None", "args=None", "args=None, h=None"])
def test_a_passed_class_still_gets_keywords_of_such_names(arrive, before):
    plugins = arrive("class", f"def __init__(self, {before}, zone=None): self.zone = zone or 'b'")
    assert (chosen(plugins), chosen(plugins, zone="c")) == ("b", "c")


def test_an_instance_accepts_args_that_only_name_their_type(arrive):
    (cls,) = arrive("class", KEYWORDS)
    assert chosen([cls("c")], **TYPE_META) == "c"


def test_an_entry_point_may_name_a_nested_class(arrive):
    assert chosen(arrive("installed name", KEYWORDS, target="Outer.Inner")) == "b"


def test_a_misspelt_name_gets_a_hint(arrive):
    arrive("installed name", KEYWORDS)
    with pytest.raises(ConfigurationError, match='did you mean "Zone"'):
        Engine(plugins=["Zones"])


def test_a_controller_gets_its_keywords_by_the_same_rules(arrive):
    plugins = arrive("installed name", KEYWORDS, "Counts", "Counts")
    with pytest.raises(
        ConfigurationError, match='controller "Counts": it has no argument "limt"; did you mean "limit"'
    ):
        Engine(plugins=plugins, plugin_args={"Counts": {**TYPE_META, "limt": 2}})
