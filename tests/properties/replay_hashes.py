"""Small replays whose decisions depend on floats. As a script, it prints their hashes for a comparison of systems."""

from pathlib import Path

from gangsched import replay_trace

TREES = Path(__file__).parents[2] / "examples" / "training-and-inference.jsonl.gz"


def equal_victims(arrival):
    """Reclaim must choose among three gangs that differ only in their number of pods."""
    jobs = [dict(name=f"of-{pods}", queue="red", submit=0, duration=3600, gpus=8, pods=pods) for pods in (8, 1, 2)]
    jobs.append(dict(name="late", queue="blue", submit=arrival, duration=600, gpus=8, pods=1))
    return replay_trace(jobs, "3x8gpu", policy="drf", plugins=["Reclaim"], quiet=True)


def volcano_scores():
    """Volcano scores nodes by the weights of tiers."""
    nodes = [dict(name=f"n{at}", gpus=8, rack=f"r{at // 2}", zone=f"z{at // 4}") for at in range(8)]
    jobs = [dict(submit=at, duration=60, gpus=3, topology=key) for at, key in enumerate(["rack", "zone", "", ""])]
    config = {
        "actions": "enqueue, allocate",
        "tiers": [{"plugins": [{"name": "gang"}, {"name": "network-topology-aware"}]}],
    }
    return replay_trace(jobs, nodes, config=config, quiet=True)


def trees(policy, until, plugins=()):
    """Trees of several queues take turns."""
    return replay_trace(TREES, policy=policy, plugins=plugins, until=until, quiet=True)


if __name__ == "__main__":
    replays = {f"Reclaim at {arrival} s": equal_victims(arrival) for arrival in range(60, 660, 60)}
    replays["Volcano's scores"] = volcano_scores()
    replays |= {f"{policy} with Reclaim": trees(policy, "3d", ["Reclaim"]) for policy in ("drf", "hdrf", "proportion")}
    for name, replay in replays.items():
        print(replay.summary["decisions_hash"], name)
