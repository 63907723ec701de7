"""Random stories in which pods, gangs and trees preempt, beside budgets, affinity terms and spread constraints."""

from random import Random

from gangsched import Engine
from gangsched_framework.testing import make_composite_pod_group, make_node, make_pod, make_pod_group, make_pods
from tests.properties.same import spelled

HOST = "kubernetes.io/hostname"
NODES = 9


def budget(name, labels, allowed):
    spec = {"maxUnavailable": allowed, "selector": {"matchLabels": labels}}
    return {"apiVersion": "policy/v1", "kind": "PodDisruptionBudget", "metadata": {"name": name}, "spec": spec}


def with_rules(draw, pods, chance):
    pods = pods.label("app", draw.choice("abc"))
    for rule, share in (("anti_affinity", 1), ("affinity", 0.3), ("spread", 1)):
        if draw.random() < chance * share:
            pods = getattr(pods, rule)(draw.choice((HOST, "rack")), {"app": draw.choice("abc")})
    return pods


def node(draw, at):
    made = make_node(f"n{at}").label(HOST, f"n{at}").capacity(cpu=draw.choice((3, 4)), pods=20)
    return (made.label("rack", f"r{draw.randrange(3)}") if at else made).obj()


def running(draw, chance):
    for name in ("low", "lower"):
        yield make_pod_group(name).min_count(1).disruption("all").obj()
    for at in range(3 * NODES):
        pod = with_rules(draw, make_pod(f"p{at}").requests(cpu=1).node(f"n{at % NODES}"), chance / 4)
        is_member = draw.random() < 0.3
        yield (pod.in_group(draw.choice(("low", "lower"))) if is_member else pod.priority(draw.randrange(3))).obj()
    if draw.random() < 0.3:
        stray = make_pod("stray").node("gone")
        yield (stray.in_group("low") if draw.random() < 0.3 else stray).obj()
    for at in range(draw.randrange(3)):
        yield budget(f"b{at}", {"app": draw.choice("ab")}, draw.randrange(3))


def job(draw, name, priority, chance):
    leaves = draw.choice((0, 1, 1, 2, 3))
    if not leaves:
        yield with_rules(draw, make_pod(name).requests(cpu=3).priority(priority), chance).obj()
    if leaves > 1:
        yield make_composite_pod_group(name).min_group_count(draw.randint(1, leaves)).priority(priority).obj()
    for leaf in (f"{name}-{at}" for at in range(leaves)):
        minimum, cpu = draw.choice((2, 2, 4)), draw.choice((2, 3))
        group = make_pod_group(leaf).min_count(minimum).priority(priority)
        group = group.parent(name) if leaves > 1 else group
        group = group.disruption("all") if draw.random() < 0.3 else group
        yield (group.topology("rack") if draw.random() < 0.5 else group).obj()
        pods = make_pods(minimum + draw.choice((0, 0, 6)), leaf).requests(cpu=cpu).priority(priority).in_group(leaf)
        yield from with_rules(draw, pods, chance).obj()
        if draw.random() < 0.2:
            yield make_pod(f"{leaf}-small").requests(cpu=1).priority(priority).in_group(leaf).obj()


def history(seed, **options):
    """Return every report of a story."""
    draw, reports, engine = Random(seed), [], Engine(on_warning=lambda _: None, **options)
    engine.on_report.append(lambda report: reports.append(spelled(report)))
    chance = 0.5 * (seed % 2)
    engine.apply([node(draw, at) for at in range(NODES)], list(running(draw, chance)))
    for at in range(6):
        engine.apply(list(job(draw, f"job{at}", draw.randint(1, 3 + at), chance)))
        engine.run_until(engine.now + draw.choice((0, 2 * 10**9)))
        if draw.random() < 0.2:
            engine.apply(node(draw, draw.randrange(NODES + 2)))
    return reports
