"""A SimPy model of strict FIFO on one flat pool of GPUs, as a researcher would write it. It prints the mean wait.

python benchmarks/simpy_model.py TABLE GPUS
"""

import csv
import sys

import simpy


def mean_wait(table, gpus):
    env = simpy.Environment()
    pool = simpy.Container(env, capacity=gpus, init=gpus)  # it serves requests strictly in order
    waits = []

    def job(duration, wanted):
        submitted = env.now
        yield pool.get(wanted)
        waits.append(env.now - submitted)
        yield env.timeout(duration)
        yield pool.put(wanted)

    def arrivals(rows):
        for row in rows:
            yield env.timeout(int(row["submit"]) - env.now)
            env.process(job(int(row["duration"]), int(row["gpus"])))

    with open(table, encoding="utf-8") as stream:
        env.process(arrivals(csv.DictReader(stream)))
        env.run()
    return sum(waits) / len(waits)


if __name__ == "__main__":
    print(mean_wait(sys.argv[1], int(sys.argv[2])))
