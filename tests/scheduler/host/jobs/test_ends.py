"""One record holds a workload's end, with its failure and what was removed."""

import pytest

from gangsched import Engine, GangschedError
from gangsched.checkpoint.version_1.ends import join_ends
from gangsched.host.jobs.ends import End, Ends, Removed, Sentence
from gangsched.manifests.workloads.job.status import COMPLETED, Ending
from tests.scheduler.host.running import at, ran
from tests.scheduler.why.manifests import node
from tests.training_manifests import torch_job

FAILED = Ending("failed", "backoffLimit")
LOSS = Sentence("Job/default/j: the eviction of j-00000", "end", "it")


def test_an_end_takes_over_the_failure_and_the_removals_that_came_before_it():
    ends = Ends()
    ends.note_failure("j", LOSS)
    ends.note_removal("j", "activeDeadlineSeconds", ["default/a"])
    ends.add("j", 7, FAILED)
    ends.note_removal("j", "end", ["default/a", "default/b"])
    assert ends.by_key == {"j": End(7, FAILED, LOSS, Removed("end", ("default/a", "default/b")))}
    ends.forget("j")
    assert (ends.export_state(), dict(ends.failures), ends.removed_by) == (Ends().export_state(), {}, {})
    assert ends.removed_names.workload_of("default", "a") == ""


def test_only_a_predicted_failure_can_be_withdrawn():
    ends = Ends()
    ends.note_failure("predicted", LOSS)
    ends.add("complete", 0, COMPLETED)
    ends.add("ended", 0, FAILED)
    ends.note_failure("ended", LOSS)
    assert list(ends.failures) == ["ended", "predicted"]
    assert [ends.withdraw_failure(key) for key in ("complete", "ended", "predicted")] == [False, False, True]
    assert dict(ends.failures) == {"ended": LOSS}


def test_the_whole_end_outlives_the_ttl_also_in_a_fork_and_a_checkpoint(tmp_path):
    engine = ran(node("n"), torch_job(policy="Never", ttlSecondsAfterFinished=60))
    engine.fail("j-worker-0")
    at(engine, 60).save(tmp_path / "saved")
    for each in (engine, engine.fork(), Engine.load(tmp_path / "saved")):
        assert (each.job_state("pytorchjob/j"), len(each.cluster.pods)) == ("failed", 0)
        assert "failure of j-worker-0" in each.why("pytorchjob/j").summary
        with pytest.raises(GangschedError, match="gone already, after the ttlSecondsAfterFinished"):
            each.api_server.targets.find("pod/j-master-0", "")


def test_the_four_tables_of_version_1_become_records():
    workloads = {
        "ends": {"failed": (7, *FAILED), "complete": (8, *COMPLETED)},
        "removed_by": {"failed": "backoffLimit", "Pod/default/p": "activeDeadlineSeconds"},
        "removed_names": {"failed": ("default/failed-*",), "Pod/default/p": ("default/p",)},
    }
    join_ends(workloads, {"failed": {"failed": tuple(LOSS), "predicted": tuple(LOSS)}})
    ends = Ends()
    ends.restore_state(workloads)
    assert ends.by_key == {
        "failed": End(7, FAILED, LOSS, Removed("backoffLimit", ("default/failed-*",))),
        "complete": End(8, COMPLETED),
    }
    assert dict(ends.failures) == {"failed": LOSS, "predicted": LOSS}
    assert ends.removed_names.workload_of("default", "p") == "Pod/default/p"
