"""A cluster's objects as sources for ``read_files``, so that they are read exactly as a dump is."""

from __future__ import annotations

import json
from collections.abc import Collection, Iterator
from contextlib import closing
from itertools import groupby

from gangsched.live.client import Client
from gangsched.live.informer import Informer, Tell
from gangsched.live.profile import DEFAULT_NAME
from gangsched.live.resources import SNAPSHOT
from gangsched.manifests.sources import Source


def snapshot(client: Client, profiles: Collection[str], tell: Tell) -> Iterator[Source]:
    """One source a kind. The pods of ``gangsched schedule`` go to the first profile, unless one has their name."""
    first = next(iter(profiles))
    with closing(client):
        for kind, changes in groupby(Informer(client, SNAPSHOT, tell).listed(), lambda change: change.ref.kind):
            items = [manifest for _, manifest in changes if manifest is not None]
            if kind == "Pod" and DEFAULT_NAME not in profiles:
                own = [pod for pod in items if pod["spec"].get("schedulerName") == DEFAULT_NAME]
                for pod in own:
                    pod["spec"]["schedulerName"] = first
                if own:
                    tell(f"schedulerName {DEFAULT_NAME}: using the profile {first}")
            yield Source(client.name, json.dumps({"apiVersion": "v1", "kind": "List", "items": items}), is_json=True)
