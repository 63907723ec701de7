"""For tables of many small cases: a fork of an empty engine costs a third of a new engine."""

from functools import cache

from gangsched import Engine
from gangsched.manifests import read_files
from gangsched.manifests.reading.sources import Source
from tests.scheduler.why.manifests import as_list

_empty = cache(Engine)


def forked(*manifests):
    """As ``loaded``, with the default configuration."""
    engine = _empty().fork()
    with engine.api_server.applying() as batch:
        source = Source("in.json", as_list(manifests), is_json=True)
        batch.add(read_files([], decoder=engine.decoder, first=[source]).objects)
    return engine
