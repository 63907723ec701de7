"""A workload kind is named only in its home. Other code asks the registry, so that a user's kind works there too."""

import ast
import re
from pathlib import Path

import pytest

from gangsched.manifests.workloads.built_in import BUILT_IN

ROOT = Path(__file__).resolve().parents[1]
HOME = "scheduler/gangsched/manifests/workloads/"

EXCEPTIONS = {
    "plugins/": "the scheduler's own plugins name the kinds that upstream's do, and cannot import the registry",
    "framework/gangsched_framework/job_rules.py": "plugins need these rules, and cannot import the registry",
    "scheduler/gangsched/traces/native/first_release.py": "it describes what 0.1.0 read, which never changes",
    "scheduler/gangsched/checkpoint/version_2/restored.py": "it mends what 2.0.0 stored, which never changes",
    "scheduler/gangsched/conform/": "it reads the records of upstream's tests, whose keys are fixed",
    "scheduler/gangsched/manifests/reading/own_annotations.py": "it lists where an annotation goes, for a warning",
}

_NAMES = sorted({"CronJob", *(kind.name for kind in BUILT_IN)} - {"Job"})
_OPERATORS = sorted({re.escape(kind.group) for kind in BUILT_IN if not kind.is_of_kubernetes} - {r"nvidia\.com"})
"""The API groups that name a kind. NVIDIA's also names its GPUs."""
_NAMES_A_KIND = re.compile(
    rf"(Job|(?i:{'|'.join(_NAMES)})s?|apps/v1|batch/v1)(/\S*)?"  # a kind, a resource or the start of a key
    rf"|\S*({'|'.join(_OPERATORS)}|jobset\.sigs|leaderworkerset\.sigs|spark-role)\S*"  # an API group or a label
)


def named_kinds(source):
    """The strings that name a kind. A sentence that mentions one decides nothing."""
    texts = (node.value for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Constant))
    return [text for text in texts if isinstance(text, str) and _NAMES_A_KIND.fullmatch(text)]


@pytest.mark.slow
def test_no_kind_is_named_outside_its_home():
    sources = (
        path for folder in ("framework", "plugins", "queue", "scheduler") for path in (ROOT / folder).rglob("*.py")
    )
    found = {path.relative_to(ROOT).as_posix(): named_kinds(path.read_text(encoding="utf-8")) for path in sources}
    outside = {path: names for path, names in found.items() if names and not path.startswith(HOME)}
    assert {path: names for path, names in outside.items() if not path.startswith(tuple(EXCEPTIONS))} == {}
    assert [each for each in EXCEPTIONS if not any(path.startswith(each) for path in outside)] == []


@pytest.mark.parametrize(
    "text", ["RayService", "Job", "Deployment/", "statefulsets", "ray.io/group", "batch.volcano.sh/"]
)
def test_a_name_is_noticed(text):
    assert named_kinds(f'x = f"{text}{{y}}" if z else "a RayService is a service"') == [text]
