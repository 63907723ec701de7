"""One real API server for all tests that need it."""

import pytest

from tests.claim_manifests import manifest
from tests.scheduler.live.control_plane import ABSENT, GROUPS, INSTALLED, ControlPlane
from tests.scheduler.live.objects import COSCHEDULING, VOLCANO, crd, nodes


@pytest.fixture(scope="session")
def servers(tmp_path_factory):
    if not INSTALLED:
        pytest.skip(ABSENT)
    plane = ControlPlane(tmp_path_factory.mktemp("cluster"))
    try:
        plane.start()
        plane.create(crd(COSCHEDULING, "PodGroup"), crd(VOLCANO, "PodGroup"))
        for name, value in (("middle", 50), ("high", 100)):
            plane.create(manifest("scheduling.k8s.io/v1", "PriorityClass", name, value=value))
        for path in GROUPS:
            plane.wait_for(path)
        yield plane
    finally:
        plane.close()


@pytest.fixture
def plane(servers):
    """Two empty nodes."""
    before = len(servers.processes)
    servers.create(*nodes(2))
    yield servers
    logs = ""
    for process in servers.processes[before:]:
        if process is not servers.api_server:
            process.crash()
            logs += process.log.read_text()
            print(process.log.read_text()[-3000:])
    servers.empty()
    assert "Traceback" not in logs
