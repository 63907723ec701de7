"""A small, busy cluster with queues, gangs and priorities, and a way to watch the calls of a round."""

import sys
from contextlib import contextmanager
from random import Random

from gangsched import Engine, make_node, make_pod_group, make_pods, make_queue
from tests import kueue_manifests as kueue


def busy(seed, **options):
    """An engine whose nodes one queue has filled, while the jobs of the others have yet to be tried."""
    dice, engine = Random(seed), Engine(finish_by_duration=True, idle=True, **options)
    if options.get("policy", "").startswith("kueue"):
        flavor = kueue.placing_flavor() if options["policy"] == "kueue-topology" else kueue.flavor()
        engine.apply(kueue.topology(), flavor, kueue.queue("team", 8), kueue.host("b-r-1"), kueue.host("b-r-2"))
        engine.apply(kueue.job(f"j{seed}-{i}", "team", pods=2, seconds=dice.randint(10, 50)) for i in range(12))
        return engine
    engine.apply(
        make_node(f"n{i}").label("rack", f"r{i % 2}").capacity(cpu=64 + seed, gpu=4, pods=110).obj() for i in range(4)
    )
    engine.apply(make_queue(f"q{i}").weight(1 + i).guarantee(gpu=1).obj() for i in range(4))
    for number in range(24):
        name, size, priority = f"j{seed}-{number}", dice.randint(1, 3), 10 * (number % 7 == 6)
        queue = "q0" if number < 6 else f"q{dice.randrange(4)}"
        duration = "gangsched.dev/duration", f"{dice.randint(10, 100)}s"
        pods = make_pods(size, name).priority(priority).requests(cpu=dice.randint(1, 8), gpu=dice.randint(1, 2))
        if options.get("policy") == "volcano":
            pods = pods.scheduler("volcano")
        if size == 1:
            engine.apply(pods.in_queue(queue).annotation(*duration).obj())
        else:
            group = make_pod_group(name).min_count(size).priority(priority).in_queue(queue).annotation(*duration)
            engine.apply((group.topology("rack") if number % 3 == 0 else group).obj(), pods.in_group(name).obj())
        if number == 5:
            engine.run_ready()
    return engine


@contextmanager
def watching_calls(on_call):
    """Give ``on_call`` the frame of each Python function that begins or resumes."""
    before = sys.getprofile()
    sys.setprofile(lambda frame, event, _: on_call(frame) if event == "call" else None)
    try:
        yield
    finally:
        sys.setprofile(before)
