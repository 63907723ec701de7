"""``whatif`` merges a service's strategy, pause and replicas, and doubts them if no record tells who wrote them.

tests/scheduler/live/test_real_applied_settings.py compares the merged settings with those of a real API server.
"""

from copy import deepcopy

import pytest

from gangsched import Engine
from gangsched.manifests.dumps.fields_of_others import LAST_APPLIED, fields_of_others
from gangsched.manifests.reading.own_annotations import FIELDS_OF_OTHERS
from gangsched.redaction.redact import redacted
from gangsched.whatif.merging import merged
from gangsched_framework.errors import InputError
from tests.dump_manifests import dumped
from tests.rollout_manifests import deployment, dumped_deployment, leader_worker_set, nodes, stateful_set
from tests.scheduler.whatif.test_whatif_fields_of_others import (
    AGENT,
    REFUSAL,
    after_kubectl,
    annotated,
    checked,
    doubts,
    objects,
    stuck,
    web,
)
from tests.scheduler.why.manifests import loaded

NO_SURGE = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}}
DEFAULT = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}}
OF_2_2_0 = '{"paths": [], "serverSide": false}'


def with_spec(manifest, **fields):
    """None leaves a field out."""
    spec = {name: value for name, value in (manifest["spec"] | fields).items() if value is not None}
    return manifest | {"spec": spec}


def unrecorded(stored):
    """The workload without a record, with that of 2.2.0, and with that record after a second filter."""
    older = annotated(stored, FIELDS_OF_OTHERS, OF_2_2_0)
    return stored, older, redacted(deepcopy(older))


def replicas_after(answer):
    displaced = answer.document()["displaced"]
    return displaced[0]["bound"] if displaced else 3


def assumes_replicas(answer):
    return any("the manifest has no replicas" in line for line in answer.document()["not_judged"])


@pytest.mark.parametrize(("last_replicas", "replicas"), [(2, 1), (None, 3)])
def test_the_count_stays_only_if_the_last_manifest_had_none(last_replicas, replicas, tmp_path):
    stored = after_kubectl(web(), with_spec(web(), replicas=last_replicas))
    loaded(*objects(stored)).save(tmp_path / "saved")
    for engine in (loaded(*objects(redacted(deepcopy(stored)))), Engine.load(tmp_path / "saved")):
        answer = engine.whatif(add=[with_spec(web(), replicas=None)])
        assert (replicas_after(answer), assumes_replicas(answer)) == (replicas, False)


def test_without_a_record_of_the_settings_the_count_is_assumed_to_stay():
    for stored in unrecorded(web()):
        answer = checked(stored, with_spec(web(), replicas=None))
        assert (replicas_after(answer), assumes_replicas(answer)) == (3, True)


def test_without_a_record_the_settings_of_a_rolling_update_replace_recreate():
    written = with_spec(web("v2"), strategy={"rollingUpdate": NO_SURGE["rollingUpdate"]})
    answer = checked(with_spec(web(), strategy={"type": "Recreate"}), written)
    assert [rollout["summary"] for rollout in answer.document()["rollouts"]] == ["Its rollout completes."]
    assert not doubts(answer)


def test_a_gangs_minimum_is_checked_against_the_count_that_stays():
    gang = {"strategy": {"type": "Recreate"}, "scheduling": {"schedulingPolicy": {"gang": {"minCount": 2}}}}
    written = with_spec(web(), replicas=None, **gang)
    assert checked(after_kubectl(with_spec(web(), **gang), written), written).passes


@pytest.mark.parametrize(
    ("settings", "part"), [({"strategy": NO_SURGE}, "strategy"), ({"strategy": DEFAULT, "paused": True}, "paused")]
)
def test_a_setting_without_a_record_is_tried_both_ways(settings, part):
    for stored in unrecorded(with_spec(web(), **settings)):
        with pytest.raises(InputError, match=f"only the cluster's workload has {part}, .*{REFUSAL}"):
            checked(stored, web("v2"))
        (doubt,) = doubts(checked(stored, web("v2"), free_cpu="8"))
        assert f"whether you have removed {part}," in doubt
    # With the record that the refusal asks for, the verdict follows the last manifest.
    stored = with_spec(web(), **settings)
    assert checked(after_kubectl(stored, web()), web("v2")).passes
    assert not checked(after_kubectl(stored, stored), web("v2")).passes


@pytest.mark.parametrize("written", [web("v2"), with_spec(web("v2"), strategy=DEFAULT, paused=False)])
def test_a_default_or_a_stated_setting_is_in_no_doubt(written):
    settings = {"strategy": NO_SURGE, "paused": True} if "paused" in written["spec"] else {"strategy": DEFAULT}
    answer = checked(with_spec(web(), **settings), written)
    assert (stuck(answer), doubts(answer)) == ([True], [])


def test_the_readings_of_a_setting_and_of_a_template_are_combined():
    """The rollout is stuck only if the author has removed the sidecar, and others have patched the strategy."""
    stored = with_spec(web("v1", AGENT), replicas=4, strategy={"rollingUpdate": {"maxUnavailable": 0}})
    written = with_spec(web(), replicas=4)
    engine = loaded(*map(dumped, nodes(4)), *dumped_deployment((stored, ["n0", "n1", "n2", "n3"])))
    with pytest.raises(InputError, match=r"has containers\.agent, strategy,"):
        engine.whatif(add=[written], fail_on="stranded")


def manager(operation, second, *, of_spec, of_metadata=None):
    fields = {"f:spec": {f"f:{name}": {} for name in of_spec}, "f:metadata": of_metadata or {}}
    return {"operation": operation, "time": f"2026-01-01T00:00:0{second}Z", "fieldsV1": fields}


@pytest.mark.parametrize(("second_of_client", "is_server_side"), [(1, True), (2, True), (3, False)])
def test_the_record_is_that_of_the_tool_that_wrote_last(second_of_client, is_server_side):
    """A client that follows an applier owns its annotation and what it has changed, but not the selector."""
    stored = after_kubectl(web(), with_spec(web(), replicas=None))
    stored["metadata"]["managedFields"] = [
        manager("Apply", 2, of_spec=["selector", "replicas"]),
        manager("Apply", 9, of_spec=["paused"]),
        manager("Update", second_of_client, of_spec=[], of_metadata={"f:annotations": {f"f:{LAST_APPLIED}": {}}}),
    ]
    record = fields_of_others(stored)
    assert (record.is_server_side, ("replicas",) in record.paths) == (is_server_side, not is_server_side)


def applied_by(*appliers, **spec):
    stored = with_spec(web(), **spec)
    stored["metadata"]["managedFields"] = list(appliers)
    return stored


def without_time(entry):
    return {name: value for name, value in entry.items() if name != "time"}


WITH_COUNT, WITHOUT_COUNT = ["selector", "template", "replicas"], ["selector", "template"]


@pytest.mark.parametrize(
    ("appliers", "replicas"),
    [
        ([manager("Apply", 1, of_spec=WITH_COUNT), manager("Apply", 2, of_spec=WITH_COUNT)], 3),
        ([manager("Apply", 2, of_spec=WITHOUT_COUNT), manager("Apply", 1, of_spec=WITH_COUNT)], 3),
        ([manager("Apply", 1, of_spec=WITHOUT_COUNT), manager("Apply", 2, of_spec=WITH_COUNT)], 1),
        ([without_time(manager("Apply", 0, of_spec=WITHOUT_COUNT)), manager("Apply", 2, of_spec=WITH_COUNT)], 3),
    ],
)
def test_only_the_latest_applier_loses_what_the_manifest_omits(appliers, replicas):
    stored = applied_by(*appliers)
    for form in (stored, redacted(deepcopy(stored))):
        assert replicas_after(checked(form, with_spec(web(), replicas=None))) == replicas


def test_an_applier_without_a_time_has_written_after_kubectl():
    stored = after_kubectl(web(), web())
    stored["metadata"]["managedFields"] = [
        without_time(manager("Apply", 0, of_spec=WITHOUT_COUNT)),
        manager("Update", 3, of_spec=WITH_COUNT, of_metadata={"f:annotations": {f"f:{LAST_APPLIED}": {}}}),
    ]
    assert replicas_after(checked(stored, with_spec(web(), replicas=None))) == 3


def test_a_server_side_null_deletes_only_what_is_replaced_whole():
    stored = applied_by(manager("Apply", 1, of_spec=["selector"]), strategy=NO_SURGE, paused=True)
    stored["spec"]["template"]["spec"]["tolerations"] = [{"operator": "Exists"}]
    written = web(tolerations=None)
    written["spec"] |= dict.fromkeys(("replicas", "paused", "strategy"))
    spec = merged(written, stored, fields_of_others(stored))["spec"]
    assert (spec["replicas"], spec["paused"], spec["template"]["spec"]["tolerations"]) == (None, None, None)
    assert spec["strategy"] == NO_SURGE


@pytest.mark.parametrize("service", [deployment, stateful_set, leader_worker_set])
def test_each_kind_keeps_a_patched_strategy_until_another_type_is_stated(service):
    stored = after_kubectl(service("v1", unavailable=2), service("v1"))
    record = fields_of_others(stored)
    assert merged(service("v1"), stored, record)["spec"] == stored["spec"]
    (strategy,) = stored["spec"].keys() - service("v1")["spec"].keys()
    written = service("v1", **{strategy: {"type": "Recreate"}})
    assert merged(written, stored, record) == written
