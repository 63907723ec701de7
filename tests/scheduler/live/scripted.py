"""A client whose answers a test scripts, and a host without threads. They open no socket."""

import json
from io import BytesIO
from itertools import count
from types import SimpleNamespace
from urllib.parse import parse_qsl

from urllib3 import HTTPResponse

from gangsched import default_config
from gangsched.documents.patch import apply_merge_patch
from gangsched.live.client.api import Client
from gangsched.live.client.clock import Clock
from gangsched.live.client.inbox import Inbox
from gangsched.live.client.pacing import RateLimit
from gangsched.live.client.reflector import Change
from gangsched.live.client.resources import Ref
from gangsched.live.scheduling.host import LiveHost
from gangsched.live.scheduling.profile import live_config, on_nodes
from gangsched.live.scheduling.setup import Setup
from gangsched.live.scheduling.writer import Lane, Writer
from gangsched.traces.events import CLUSTER_WIDE

_versions = count(1)


def stored(manifest, **patch):
    """The next version of an object, as a server would hold it."""
    manifest = apply_merge_patch(manifest, patch)
    version = str(next(_versions))
    defaults = {"uid": f"uid-{version}"} | ({} if manifest["kind"] in CLUSTER_WIDE else {"namespace": "default"})
    return manifest | {"metadata": defaults | manifest["metadata"] | {"resourceVersion": version}}


def changed(manifest):
    return Change(Ref.of(manifest), manifest)


def deleted(manifest):
    return Change(Ref.of(manifest), None)


def response(status, text, **headers):
    return HTTPResponse(BytesIO(text.encode()), headers, status, preload_content=False)


class ScriptedClient(Client):
    """Gives ``answers`` in order, then asks ``fallback``. An answer is a body, a status, a Response or an exception."""

    def __init__(self, *answers, fallback=None):
        super().__init__("test", SimpleNamespace(server="scripted", send=self._answer, close=lambda: None))
        self.answers, self.fallback, self.requests = list(answers), fallback, []

    def _answer(self, method, target, body, headers, timeout, **_):
        path, _, query = target.partition("?")
        request = SimpleNamespace(
            method=method, path=path, params=dict(parse_qsl(query)), body=json.loads(body or "{}")
        )
        request.dry_run = "dryRun" in request.params | request.body
        self.requests.append(request)
        answer = self.answers.pop(0) if self.answers else self.fallback(request)
        if isinstance(answer, Exception):
            raise answer
        if isinstance(answer, int):
            return response(answer, '{"message": "refused"}')
        return response(200, json.dumps(answer)) if isinstance(answer, dict) else answer

    def sent(self, ending):
        """The bodies of the writes to paths with that ending."""
        return [each.body for each in self.requests if each.path.endswith(ending) and each.body and not each.dry_run]


class SteppedHost(Clock):
    """The test decides when time passes, when writes are sent, and when the watch shows them."""

    def __init__(self, *manifests, config=None, name=None, preempt=False, selector=()):
        super().__init__()
        self.seconds, self.events, self.warnings, self.unshown, self.leads = 0, [], [], [], True
        self.server = {Ref.of(each).path: each for each in map(stored, manifests)}
        self.client, self.inbox = ScriptedClient(fallback=self._serve), Inbox()
        self.fault, self.stale, self.lanes, self.bound, self.evicted = None, [], list(Lane), {}, []
        self.writer = Writer(
            self.client,
            self.inbox,
            lambda: self.leads,
            RateLimit(1e9, 1000),
            lambda: any(r.required for r in self.stale),
        )
        config = on_nodes(live_config(config or default_config(), name, preempt), selector)
        setup = Setup(
            config,
            self.events.append,
            lambda note: self.warnings.append(str(note)),
            allow_preemption=preempt,
            node_selector=selector,
        )
        self.metric = lambda name, **labels: setup.metrics.registry.get_sample_value(name, labels)
        self.host = LiveHost(setup, self.writer, self, lambda: self.stale)
        self.host.load(map(changed, self.server.values()))
        self.first_warnings, self.warnings[:] = self.warnings[:], []

    def now(self):
        return self.seconds * 10**9

    def _serve(self, request):
        path = request.path.removesuffix("/status")
        if self.fault and (answer := self.fault(request)):
            return answer
        if request.dry_run:
            return {}
        if path.endswith("/binding"):
            self.bound[request.body["metadata"]["name"]] = request.body["target"]["name"]
        elif request.method == "DELETE":
            self.evicted.append(path.rpartition("/")[2])
        elif request.method == "PATCH" and path in self.server:
            self.server[path] = stored(self.server[path], **request.body)
            self.unshown.append(changed(self.server[path]))
        return {} if request.method == "POST" else self.server.get(path, 404)

    def get(self, name):
        return next(each for path, each in self.server.items() if path.endswith(f"/{name}"))

    def put(self, manifest, **patch):
        change = changed(stored(manifest, **patch))
        self.server[change.ref.path] = change.manifest
        self.host.apply(change)

    def remove(self, name):
        self.host.apply(deleted(self.server.pop(Ref.of(self.get(name)).path)))

    def settle(self, seconds=30):
        """Let time pass and victims go. Returns the bindings that the server has accepted."""
        for _ in range(seconds // 2):
            before = len(self.evicted)
            self.run(2)
            for name in self.evicted[before:]:
                self.remove(name)
        return self.bound

    def run(self, seconds=0, watch=True):
        """Returns every binding sent so far."""
        self.seconds += seconds
        self.host.schedule()
        while any(map(self.writer.send_next, self.lanes)) or (watch and self.unshown):
            assert len(self.client.requests) < 500, "the host floods the server"
            self.inbox.run(0)
            while watch and self.unshown:
                self.host.apply(self.unshown.pop(0))
            self.host.schedule()
        return {each["metadata"]["name"]: each["target"]["name"] for each in self.client.sent("/binding")}
