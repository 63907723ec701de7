"""``whatif --fail-on`` as a check for a pull request."""

import json

import pytest

from tests.dump_manifests import admitted_job, condition, dumped, pending_job, pod
from tests.kueue_manifests import GPU, flavor, job, node, queue
from tests.scheduler.cli.command import gangsched, gangsched_json
from tests.scheduler.live.objects import VOLCANO, gang

ALL = "--fail-on", "evicted,failed,stranded"


@pytest.fixture
def file(tmp_path):
    def write(*items):
        path = tmp_path / f"{len(list(tmp_path.iterdir()))}.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        return str(path)

    return write


def found(*args):
    """The jobs by check. The exit code must agree."""
    result = gangsched("whatif", *args, *ALL, "-o", "json")
    failing = {check: jobs for check, jobs in json.loads(result.stdout)["failOn"].items() if jobs}
    assert result.exit_code == bool(failing)
    return failing


def running(**spec):
    owner = dumped(job("a", "x", **spec), active=1)
    del owner["metadata"]["labels"]
    return owner, pod("a-0", None, owner, "n")


def test_only_the_checks_that_are_named_fail(file):
    args = "whatif", "-f", file(node(), node("m"), *running()), "--drain", "n"
    assert found(*args[1:]) == {"evicted": ["job/default/a"]}
    passed = gangsched(*args, "--fail-on", "failed", "--fail-on", "stranded")
    assert (passed.exit_code, passed.stdout.splitlines()[-1]) == (0, "The check passes for failed, stranded.")
    assert gangsched_json(*args).keys().isdisjoint(("failOn", "stranded"))


def test_a_drain_can_end_a_job_and_strand_its_next_run(file):
    args = "-f", file(node(), node("m", 0), *running(backoffLimit=0)), "--drain", "n"
    assert found(*args) == {check: ["job/default/a"] for check in ("evicted", "failed", "stranded")}


def test_a_deleted_job_is_not_stranded(file):
    args = "-f", file(node(), node("m", 0), *running()), "--drain", "n", "--delete", "job/a"
    assert "stranded" not in found(*args)


def test_an_unknown_word_is_refused_before_any_file_is_read():
    result = gangsched("whatif", "-f", "absent.yaml", "--drain", "n", "--fail-on", "evicted,standed")
    assert (result.exit_code, 'did you mean "stranded"' in result.stderr) == (2, True)


@pytest.mark.parametrize(
    ("objects", "name"),
    [
        ([job("a", "x", 4)], "job/default/a"),
        (admitted_job("a", 4), "job/default/a"),
        (admitted_job("a", 4)[1:], "job/default/a"),
        (admitted_job("a", 4)[1:2], "job/default/a"),
        (pending_job("a", 4), "job/default/a"),
    ],
    ids=["manifest", "running", "without its Job", "only its Workload", "waiting"],
)
def test_a_quota_below_a_jobs_size_strands_it(file, objects, name):
    cluster_queue, local = queue("x", 8)
    reported = [{"name": "a", "resources": [{"name": GPU, "total": "8"}]}]
    others = admitted_job("small", 2)
    dump = file(node(), flavor(), dumped(cluster_queue, flavorsReservation=reported), local, *others, *objects)
    assert found("-f", dump, "--add", file(*queue("x", 4))) == {}
    assert found("-f", dump, "--add", file(*queue("x", 3))) == {"stranded": [name]}
    text = gangsched("whatif", "-f", dump, "--add", file(*queue("x", 3)), *ALL).stdout
    assert "it needs 4 GPUs" in " ".join(text.split())


def test_a_running_job_may_move_to_another_flavor(file):
    dump = file(node(), node("m", pool="b"), flavor(), flavor("b"), *queue("x", 4), *admitted_job("a", 4))
    assert found("-f", dump, "--add", file(*queue("x", {"a": 0, "b": 4}))) == {}
    assert found("-f", dump, "--delete", "localqueue/x") == {"stranded": ["job/default/a"]}


@pytest.mark.parametrize("scheduler", ["volcano", "default-scheduler"])
def test_a_gang_needs_its_minimum_and_one_that_never_fitted_is_not_stranded(file, scheduler):
    def of(name, size):
        spec = {"schedulerName": scheduler, **job("", "")["spec"]["template"]["spec"]}
        pods = [
            {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": f"{name}-{n}"}, "spec": spec} for n in range(size)
        ]
        return gang(name, pods, VOLCANO)

    cluster = file(node("n", 2), node("m", 2), *of("fits", 2), *of("large", 3), *of("never", 5))
    assert found("-f", cluster, "--delete", "node/m") == {"stranded": ["podgroup/default/large"]}


def test_a_running_job_that_cannot_be_judged_is_named(file):
    dump = file(node(), node("m"), pod("foreign", on="n", schedulerName="other"))
    result = gangsched_json("whatif", "-f", dump, "--drain", "m", *ALL)
    assert any("pod/default/foreign cannot start on the emptied cluster" in text for text in result["notModelled"])


DAEMON = dumped({"apiVersion": "apps/v1", "kind": "DaemonSet", "metadata": {"name": "agent"}})
NO_JOBS = {
    "nothing": [],
    "a finished Workload": admitted_job("a", 4, condition("Finished"))[1:2],
    "a node's own pod": [pod("agent-n", None, DAEMON, "n")],
}


@pytest.mark.parametrize("objects", NO_JOBS.values(), ids=NO_JOBS)
def test_a_check_that_judged_no_job_says_so(file, objects):
    args = "whatif", "-f", file(node(), flavor(), *queue("x", {"a": 8}), *objects), "--drain", "n"
    checked, plain = gangsched(*args, *ALL), gangsched(*args)
    assert (checked.exit_code, "The check finds nothing, because it judged no job." in checked.stdout) == (0, True)
    assert (plain.exit_code, "Not judged: the input holds no job that runs or waits" in plain.stdout) == (0, True)
    [caveat] = gangsched_json(*args, *ALL)["notModelled"]
    assert caveat.startswith("the input holds no job")


def test_a_job_that_the_change_adds_is_judged(file):
    document = gangsched_json("whatif", "-f", file(node()), "--add", file(pod("p")), *ALL)
    assert (len(document["starts"]), document["notModelled"]) == (1, [])


def test_only_the_check_for_stranded_jobs_judges_a_workload_without_pods(file):
    args = "whatif", "-f", file(node(), flavor(), *queue("x", {"a": 8}), admitted_job("a", 4)[1]), "--add-nodes", "1"
    assert gangsched_json(*args, "--fail-on", "stranded")["notModelled"] == []
    for checks in ("evicted", "evicted,stranded"):
        [caveat] = gangsched_json(*args, "--fail-on", checks)["notModelled"]
        assert caveat.startswith("the input has only the Workloads of job/default/a")


@pytest.mark.parametrize(("quota", "stranded"), [(4, {}), (3, {"stranded": ["job/default/a", "job/default/b"]})])
def test_without_nodes_a_quota_still_strands_workloads(file, quota, stranded):
    workloads = file(flavor(), *queue("x", {"a": 8}), admitted_job("a", 4)[1], pending_job("b", 4)[1])
    args = "-f", workloads, "--add", file(*queue("x", {"a": quota}))
    assert found(*args) == stranded
    [caveat] = json.loads(gangsched("whatif", *args, "--fail-on", "stranded", "-o", "json").stdout)["notModelled"]
    assert caveat.startswith("the input has no nodes")


def test_a_suspended_job_that_more_quota_starts_is_not_blamed_on_its_controller(file):
    dump = file(node(), flavor(), *queue("x", {"a": 4}), *admitted_job("a", 4), *pending_job("b", 4))
    document = gangsched_json("whatif", "-f", dump, "--add", file(*queue("x", {"a": 8})))
    assert (len(document["starts"]), document["notModelled"]) == (1, [])
