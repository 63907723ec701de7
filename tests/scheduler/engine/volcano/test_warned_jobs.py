"""The warnings of Volcano's sessions outlast their jobs, but do not grow with them."""

from gangsched import Engine, make_composite_pod_group, make_node, make_pod, make_pod_group


def test_deleted_jobs_leave_only_what_the_warning_needs():
    engine = Engine(policy="volcano")
    engine.apply(make_node("n1").capacity(cpu=1, pods=110).obj())
    for name in "abcde":
        tree = [
            make_composite_pod_group(f"tree-{name}").min_group_count(1).obj(),
            make_pod_group(name).parent(f"tree-{name}").min_count(1).obj(),
            make_pod(f"{name}-0").requests(cpu=1).in_group(name).scheduler("volcano").obj(),
        ]
        engine.apply(tree)
        engine.run()
        engine.delete(tree[::-1])

    assert list(engine.core.volcano.warnings["parent group"]) == ["default/a", "default/b"]
    assert any("job default/a and others: Volcano knows no" in text for text in engine.warnings)
