"""docs/guides/engine-recipes.md, beside a real API server, scheduler and Job controller."""

import sys

import pytest

from tests.docs.pages import blocks
from tests.scheduler.live.control_plane import ABSENT, INSTALLED, PODS, ControlPlane, eventually
from tests.scheduler.why.manifests import job, node, pod, template, with_meta

pytestmark = pytest.mark.skipif(not INSTALLED, reason=ABSENT)

GUIDE = "docs/guides/engine-recipes.md#follow-a-cluster-from-python"
KEEP_ASKING = """
import os, pathlib, time
while True:
    pathlib.Path("next").write_text(str(mirror.how_many_fit(worker)))
    os.replace("next", "answer")
    time.sleep(0.2)
"""


@pytest.fixture
def cluster(tmp_path):
    plane = ControlPlane(tmp_path)
    try:
        plane.start()
        plane.component("kube-controller-manager --controllers job --flex-volume-plugin-dir flex")
        plane.component("kube-scheduler")
        yield plane
    finally:
        plane.close()


def test_the_service_counts_what_fits_as_the_cluster_changes(cluster):
    mirror, ask = blocks(GUIDE, "python")
    (cluster.folder / "mirror.py").write_text(mirror)
    cluster.create(node("n1"))
    service = cluster.spawn([sys.executable, "-c", ask + KEEP_ASKING], KUBECONFIG=cluster.kubeconfig("admin"))
    answer = cluster.folder / "answer"

    def becomes(copies):
        def has_become():
            assert service.poll() is None, service.log.read_text()
            return answer.exists() and answer.read_text() == str(copies)

        eventually(has_become)

    becomes(4)
    cluster.create(node("n2"), with_meta(job("train", 2, template(4), scheduling=None), namespace="default"))
    first, _ = eventually(lambda: len(bound := cluster.bindings()) == 2 and bound)
    becomes(4)

    failed = '{"status": {"phase": "Failed"}}'
    cluster.kubectl("patch", "pod", first, "--subresource=status", "--type=merge", "-p", failed)
    becomes(6)  # the Job controller waits 10 seconds before it replaces the pod
    eventually(lambda: len(cluster.bindings()) == 3)
    becomes(4)

    cluster.create(with_meta(pod("bare", 2), namespace="default"))
    becomes(3)
    cluster.delete(f"{PODS}/bare")
    becomes(4)
    cluster.kubectl("cordon", "n1", "n2")
    becomes(0)
    assert "listing again" not in service.log.read_text()

    cluster.api_server.crash()
    cluster.start_api_server()
    cluster.create(node("n3"))
    becomes(4)
