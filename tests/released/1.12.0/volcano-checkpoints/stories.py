"""stored/NAME.json.gz is the engine that NAME.first_half() returned in the release. Never write those files again."""

from collections import Counter

from gangsched import Engine, make_node


def node(name, cpu):
    return make_node(name).capacity(cpu=cpu, memory="64Gi", pods=110).obj()


def template(app, restart="Never"):
    containers = [{"name": "main", "image": "work", "resources": {"requests": {"cpu": "1"}}}]
    spec = {"schedulerName": "volcano", "restartPolicy": restart, "containers": containers}
    return {"metadata": {"labels": {"app": app}}, "spec": spec}


def vcjob(name, replicas, **spec):
    spec = {"tasks": [{"name": "w", "replicas": replicas, "template": template(name)}], **spec}
    return {"apiVersion": "batch.volcano.sh/v1alpha1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


def deployment(name, replicas):
    spec = {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": template(name, "Always")}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def job(name, pods):
    spec = {"parallelism": pods, "completions": pods, "template": template(name)}
    return {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": spec}


def running(engine):
    engine.run()
    return Counter(engine.cluster.pods[key].labels["app"] for key in engine.bindings)


def finish_all(engine, app):
    while running(engine)[app]:
        engine.finish(next(key for key in engine.bindings if engine.cluster.pods[key].labels["app"] == app))


class VolcanoJobs:
    """Five Jobs have each lost a pod or ended, and three of them have a TTL."""

    @staticmethod
    def first_half():
        engine = Engine()
        aborts = [{"event": "PodFailed", "action": "AbortJob"}]
        engine.apply(node("n1", 16), vcjob("short", 3), vcjob("elastic", 4, minAvailable=2))
        engine.apply(vcjob("done", 1, ttlSecondsAfterFinished=60), vcjob("early", 2, minSuccess=1, ttlSecondsAfterFinished=60))
        engine.apply(vcjob("aborted", 2, policies=aborts, ttlSecondsAfterFinished=60))
        engine.run()
        for name in ("short", "elastic", "aborted"):
            engine.fail(f"{name}-w-0")
        for name in ("elastic-w-1", "done-w-0", "early-w-0"):
            engine.finish(name)
        engine.run_until(engine.now + 5 * 10**9)
        return engine

    @staticmethod
    def second_half(engine):
        engine.apply(vcjob("elastic", 5, minAvailable=2))
        assert running(engine) == {"short": 2, "elastic": 3}
        finish_all(engine, "short")
        finish_all(engine, "elastic")
        assert [engine.job_state(f"vcjob/{name}") for name in ("short", "elastic")] == ["failed", "complete"]


class PlainWorkloads:
    """A Deployment and a Job of 12 pods each share 16 CPUs, and one pod of the Job has succeeded."""

    @staticmethod
    def first_half():
        engine = Engine()
        engine.apply(node("n1", 16), deployment("web", 12))
        engine.run()
        engine.apply(job("batch", 12))
        engine.run()
        engine.finish(min(engine.bindings))
        engine.run()
        return engine

    @staticmethod
    def second_half(engine):
        assert running(engine) == {"web": 12, "batch": 4}
        engine.apply(deployment("web", 14))
        finish_all(engine, "batch")
        assert running(engine) == {"web": 14} and engine.job_state("job/batch") == "complete"


STORIES = (VolcanoJobs, PlainWorkloads)
