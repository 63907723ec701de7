"""One queue borrows the idle GPUs of another, which then reclaims them."""

from pathlib import Path

from gangsched import Engine

HERE = Path(__file__).parent

engine = Engine(config=HERE / "volcano-scheduler.conf")
engine.apply(HERE / "cluster.yaml")
for team in ("research", "production"):
    engine.apply(HERE / f"{team}.yaml")
    engine.run()
    gpus = {queue.name: queue.allocated["nvidia.com/gpu"] for queue in engine.shares().queues if queue.allocated}
    print(f"after {team} submits: {gpus}")
for pod, job in engine.evicted.items():
    print(f"{pod} was evicted for {job.name}")
