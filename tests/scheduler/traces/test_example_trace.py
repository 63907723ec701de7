"""The event trace of the README is what its generator writes, and its training jobs are Philly's."""

import gzip
import json
import runpy
from collections import Counter
from pathlib import Path

import pandas as pd

from gangsched.traces.complaints import Complaints
from gangsched_framework.durations import DURATION, SECOND
from gangsched_framework.gpus import GPU
from tests.opened_traces import open_trace

EXAMPLES = Path(__file__).parents[3] / "examples"
TRACE = EXAMPLES / "training-and-inference.jsonl.gz"


def test_the_generator_writes_the_stored_trace():
    generator = runpy.run_path(str(EXAMPLES / "training_and_inference.py"))
    assert list(map(json.loads, gzip.decompress(TRACE.read_bytes()).splitlines())) == list(generator["trace"]())


def test_the_training_jobs_keep_their_real_times_and_sizes():
    events = [each for each in open_trace(Complaints(str(TRACE))).events() if each.identity.name.startswith("train-")]
    gpus = Counter()
    for pod in (each.obj for each in events if each.identity.kind == "Pod"):
        gpus[pod.group_name] += pod.incoming.requested.get(GPU)
    gangs = [each for each in events if each.identity.kind == "PodGroup"]
    table = pd.read_csv(EXAMPLES / "philly-10-days.csv.gz")
    real = table[table.vc.isin(["103959", "b436b2", "e13805"]) & (table.duration_s < 86_400)]
    assert [(each.time // SECOND, each.obj.annotations[DURATION], gpus[each.obj.name]) for each in gangs] == [
        (row.submit_s, f"{row.duration_s}s", row.num_gpus) for row in real.itertuples()
    ]
