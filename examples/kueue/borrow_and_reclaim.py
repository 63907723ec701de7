"""Research borrows the GPUs that product does not use, and Kueue takes them back when product needs them."""

from pathlib import Path

from gangsched import Engine

here = Path(__file__).parent
engine = Engine()
engine.apply(here / "cluster.yaml")
for team in ("research", "product"):
    engine.apply(here / f"{team}.yaml")
    engine.run()
    print(f"{team} has submitted:")
    for name, job in sorted(engine.cluster.jobs.items()):
        print(f"  {name} is {job.state}")
print(engine.why("sweep-2").summary)
