"""How the scripts of the builder's page depend on each other."""

import re
from graphlib import TopologicalSorter
from importlib.resources import files

IMPORTED = re.compile(r"""\b(?:from|import)\s*\(?["']\./([\w-]+\.js)["']""")


def test_no_scripts_import_each_other_in_a_circle():
    scripts = [each for each in (files("gangsched.builder") / "static").iterdir() if each.name.endswith(".js")]
    imports = {each.name: IMPORTED.findall(each.read_text(encoding="utf-8")) for each in scripts}
    order = list(TopologicalSorter(imports).static_order())  # a CycleError names the circle
    assert order[-1] == "main.js"
    assert {name for names in imports.values() for name in names} == imports.keys() - {"main.js"}
