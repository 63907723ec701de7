"""The builder's page, used as a person would use it."""

import base64
import json
import re
import zlib
from pathlib import Path

import pytest
import yaml
from playwright.sync_api import expect

from gangsched import Engine
from tests.rollout_manifests import deployment, nodes
from tests.scheduler.builder.dumps import dumped_node, kubectl_get, node_with_owned_pod, running_gang, running_pod
from tests.scheduler.builder.scenarios import imported, preset, row
from tests.scheduler.builder.serving import serving
from tests.scheduler.builder.trees import tree_with
from tests.scheduler.why.manifests import as_list, pod

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"
MARKUP = "<img src=x onerror=alert(1)>"
VERSION_1 = (
    "#v1=eJxFjUEOwyAMBP_iM5c2PeUrVQ8ILGQl2AhCoyjK34vTKNxmrN31DlnWAuN7B_IwwgMMTMSKLB6bsY2o1tCl2ugFh7nSz54"
    "OWWrq8dAwyUxuU7GsHokp1nj27omhTyTxRWs2Iy_XupN68nC_12tZbMD_zsfAl3Bt4jY3Ixw_9jY8nw"
)

expect.set_options(timeout=30_000)


@pytest.fixture(scope="module")
def address():
    with serving() as port:
        yield f"http://127.0.0.1:{port}/"


@pytest.fixture(autouse=True)
def opened(page, address):
    page.goto(address)
    settle(page)


def settle(page):
    page.wait_for_selector("main[aria-busy=false]")


def click(page, *names, within="body"):
    for name in names:
        page.locator(within).get_by_role("button", name=name, exact=True).first.click()
        settle(page)


def choose(page, name):
    page.locator(".entry", has_text=name).first.click()


def enter(page, label, text):
    page.get_by_label(label, exact=True).fill(text)
    settle(page)


def item(page, name):
    return page.locator(f"[data-key$='/{name}']")


def caption(page):
    return page.locator("#caption h2")


def test_build_the_rollback_tree_by_clicks_and_step_through_it(page):
    click(page, "Empty", "+ Node", "+ Node", "+ Composite")
    click(page, "+ Composite", "+ PodGroup", within=".form")
    choose(page, "root")
    click(page, "+ Composite", within=".form")
    enter(page, "Minimum groups", "2")
    click(page, "+ PodGroup", within=".form")
    click(page, "+ PodGroup", within="#editor section > .row")
    page.get_by_label("Parent").select_option(label="sub2")
    settle(page)

    click(page, "Next →")
    expect(caption(page)).to_have_text("pg1 is ready")
    click(page, "Pop")
    expect(item(page, "root")).to_contain_text("6 of 6 pods queued")
    for _ in range(15):
        page.keyboard.press("ArrowRight")
    expect(caption(page)).to_have_text("PlacementFeasible for pg2: Success")
    expect(item(page, "node-1")).to_contain_text("CPU 4/4")
    page.keyboard.press("Shift+ArrowRight")
    expect(page.locator("[data-key=activeQ]")).to_contain_text("root 4 pods")
    click(page, "← Back")
    expect(page.locator("[data-key=activeQ]")).to_have_text("empty")
    expect(item(page, "pg1").locator(".badge")).to_have_text(["✓ Success", "✓ bound", "✓ bound"])
    expect(item(page, "pg2").locator(".badge")).to_have_text(["↺ S→F", "↺ reverted", "↺ reverted"])
    expect(item(page, "pg3-pod-1")).to_contain_text("skipped")
    expect(item(page, "node-1")).to_contain_text("CPU 2/4")


@pytest.mark.slow
def test_apply_a_remedy_go_on_remove_and_undo(page):
    click(page, "Result")
    page.get_by_role("button", name="Apply: add 1 node").click()
    expect(caption(page)).to_have_text("Result: 6 of 6 pods bound")
    click(page, "+ Pod in pg1")
    expect(caption(page)).to_have_text("Stage 3 adds 1 pod")
    click(page, "Result", "sub2", "Remove")
    expect(caption(page)).to_have_text("Result: 3 of 3 pods bound")
    click(page, "Undo")
    expect(caption(page)).to_have_text("Result: 6 of 7 pods bound")


def test_back_brings_back_the_scenario_that_a_preset_or_an_import_has_replaced(page):
    choose(page, "node-1")
    # Both in one task, so that the edit has not reached the address when the preset replaces it.
    page.get_by_label("Name", exact=True).evaluate(
        """field => {
          field.value = "edited-node";
          field.dispatchEvent(new Event("input", { bubbles: true }));
          document.querySelector("#presets [value=Preemption]").click();
        }"""
    )
    settle(page)
    click(page, "Preemption")
    paste_text(page, tree_with())
    outline = page.locator("#editor")
    expect(outline).to_contain_text("workers")
    for move, shown in [
        (page.go_back, "serving"),
        (page.go_back, "edited-node"),
        (page.go_forward, "serving"),
        (page.go_forward, "workers"),
        (lambda: click(page, "Undo"), "serving"),
    ]:
        move()
        expect(outline).to_contain_text(shown)


@pytest.mark.slow
def test_apply_keeps_the_class_that_an_edited_priority_displaces(page):
    paste_text(page, tree_with(of_all={"priorityClassName": "high"}))
    choose(page, "job")
    enter(page, "Priority of the tree", "5")
    choose(page, "w-0")
    enter(page, "Pods", "10")
    enter(page, "CPU", "2")
    click(page, "Result")
    page.get_by_role("button", name="Apply: add 1 node").click()
    expect(caption(page)).to_have_text("Result: 10 of 10 pods bound")
    choose(page, "job")
    enter(page, "Priority of the tree", "")
    expect(page.locator(".entry.kind-composite")).to_contain_text("priority 1000")


@pytest.mark.slow
def test_import_and_export(page):
    click(page, "Import YAML")
    enter(page, "YAML to import", "kind: [")
    click(page, "Import")
    expect(page.locator("dialog .error")).to_contain_text("pasted text:")
    expect(page.get_by_label("YAML to import")).to_have_value("kind: [")
    saved_on_windows = (EXAMPLES / "partial-quorum" / "workload.yaml").read_text().encode("utf-16")
    page.set_input_files("[type=file]", {"name": "w.yaml", "mimeType": "text/yaml", "buffer": saved_on_windows})
    expect(caption(page)).to_have_text("Start with 2 nodes, 6 groups, 5 pods")
    expect(page.locator("#editor")).to_contain_text("pg3-pod-0")

    click(page, "Export YAML")
    with page.expect_download() as download:
        click(page, "Download")
    engine = Engine()
    engine.apply(download.value.path())
    engine.run()
    assert engine.bindings == {"default/pg1-pod-0": "node-1", "default/pg1-pod-1": "node-2"}


@pytest.mark.slow
def test_markup_stays_text_and_a_shared_address_holds_every_edit(page):
    choose(page, "pg3")
    enter(page, "Minimum pods", "1")
    enter(page, "Name", MARKUP)
    expect(page.locator(".form .error")).to_contain_text(MARKUP)
    expect(page.get_by_label("Name", exact=True)).to_be_focused()

    other = page.context.new_page()
    other.goto(page.url)
    click(other, "Show the field")
    expect(other.locator(".entry.invalid b")).to_have_text(MARKUP)
    assert page.locator(".columns img").count() == other.locator(".columns img").count() == 0
    enter(other, "Name", "workers")
    expect(item(other, "workers")).to_contain_text("needs 1 pod")


@pytest.mark.slow
def test_an_address_of_version_1_opens_and_a_cut_one_says_so(page, address):
    page.goto(address + VERSION_1)
    expect(caption(page)).to_have_text("Start with 1 node, 1 group")
    page.keyboard.press("End")
    expect(caption(page)).to_have_text("Result: 2 of 3 pods bound")
    page.goto(address + VERSION_1[:60])
    expect(page.locator("#notes")).to_contain_text("damaged or cut off")


@pytest.mark.slow
def test_fairness_follows_the_form_on_a_narrow_screen(page):
    page.set_viewport_size({"width": 390, "height": 800})
    click(page, "Three teams")
    expect(page.get_by_label("Water-filling")).to_contain_text("ads 3 · speech 4 ✓ done · vision 12")
    expect(page.get_by_label("HDRF order")).to_contain_text("ads weight 1 · share 50% of CPU")
    enter(page, "Weight", "4")
    expect(page.locator("[data-key=ads]")).to_contain_text("deserved 10")
    enter(page, "Guarantee CPU", "14")
    expect(page.locator("[data-key=ads]")).to_contain_text("deserved 14")
    expect(page.get_by_label("HDRF order").locator(".order li")).to_have_count(12)
    assert page.evaluate("() => document.documentElement.scrollWidth") == 390


def usage_of_nodes(page):
    """For each node, the pods that its bar shows with their states, and the text beside the bar."""
    script = """nodes => nodes.map((node) => [
        [...node.querySelectorAll('.bar span')].map((each) => each.title),
        node.querySelector('.usage > span').textContent,
    ])"""
    return page.locator("#nodes .node").evaluate_all(script)


@pytest.mark.quick(only=[])
def test_each_node_at_each_step_of_a_preemption(page):
    """The captions alone say who is on which node, and the bars must agree with them."""
    click(page, "Preemption")
    held, seen = {"node-1": {}, "node-2": {}}, []
    while not seen or not seen[-1].startswith("Result"):
        title = caption(page).text_content()
        seen.append(title)
        named = re.findall(r"[a-z]+-pod-[0-9]", title)
        if title.startswith("Assume"):
            held[title.split()[-1]][named[0]] = "assumed"
        for pods in held.values():
            for name in pods.keys() & named:
                if title.startswith("Final status"):
                    pods[name] = "bound"
                elif title.startswith(("Preemption evicts", "Revert")):
                    del pods[name]
        for (bars, text), pods in zip(usage_of_nodes(page), held.values(), strict=True):
            assert sorted(bars) == sorted(f"{name}: {state}" for name, state in pods.items()), title
            assert text == f"CPU {2 * len(pods)}/4 used", title
        if title.startswith("No node fits"):
            assert [len(pods) for pods in held.values()] == [2, 2]
        page.keyboard.press("ArrowRight")
    assert sum(title.startswith(("No node fits", "Preemption evicts")) for title in seen) == 2
    assert seen[-1] == "Result: 4 of 4 pods bound, 3 evicted"


def bound_pods(page):
    """Each bound pod with its node."""
    return set(page.locator("#tree .pod[title*=' on ']").evaluate_all("pods => pods.map((pod) => pod.title)"))


@pytest.mark.slow
def test_pods_and_subgroups_that_the_editor_adds_at_the_result_move_no_bound_pod(page):
    click(page, "Result")
    click(page, "+ Node", within="#later")
    click(page, "Result")
    running = bound_pods(page)
    assert len(running) == 6
    choose(page, "pg1")
    click(page, "+ Pods", within=".form")
    expect(caption(page)).to_have_text("Result: 6 of 8 pods bound")
    choose(page, "sub1")
    click(page, "+ PodGroup", within=".form")
    expect(caption(page)).to_have_text("Result: 6 of 10 pods bound")
    expect(page.locator(".entry", has_text="stage 3")).to_have_count(3)  # which had bound nothing, so they join it
    assert bound_pods(page) == running
    click(page, "+ Node", "+ Node", within="#editor")
    expect(caption(page)).to_have_text("Result: 10 of 10 pods bound")
    assert bound_pods(page) > running


@pytest.mark.slow
def test_a_node_that_the_editor_adds_arrives_in_the_stage_that_is_shown(page):
    click(page, "Three-stage evolution", "Result")
    running = bound_pods(page)
    click(page, "+ Node", within="#editor")
    expect(page.locator(".entry", has_text="node-5")).to_contain_text("stage 4")
    assert bound_pods(page) == running
    page.locator("#slider").press("Home")
    click(page, "+ Node", within="#editor")
    expect(page.locator(".entry", has_text="node-6")).not_to_contain_text("stage")


@pytest.mark.slow
def test_a_group_takes_its_pods_to_another_stage(page):
    click(page, "Three-stage evolution")
    choose(page, "pg1")
    page.get_by_text("More", exact=True).click()
    enter(page, "Arrives in stage", "2")
    stages = page.locator(".entry.kind-pods .muted").all_text_contents()[:3]
    assert stages == ["2 CPU · stage 2", "2 CPU · stage 3", "2 CPU · stage 3 · mid-cycle"]


@pytest.mark.slow
def test_the_outline_shows_the_queue_of_a_rows_root(page):
    click(page, "Empty", "+ Queue", "+ PodGroup")
    expect(page.locator(".entry.kind-pods", has_text="team-1")).to_have_count(1)
    page.locator(".entry.kind-pods", has_text="team-1").click()
    page.get_by_label("Group", exact=True).select_option(label="pg1")
    expect(page.locator(".entry.kind-pods", has_text="team-1")).to_have_count(0)
    choose(page, "pg1")
    page.get_by_label("Queue", exact=True).select_option(label="team-1")
    expect(page.locator(".entry.kind-pods", has_text="team-1")).to_have_count(2)
    click(page, "+ Composite")
    choose(page, "pg1")
    page.get_by_label("Parent").select_option(label="root")
    expect(page.get_by_label("Groups and pods")).not_to_contain_text("CPU · team-1")
    expect(page.locator(".entry.kind-group")).not_to_contain_text("team-1")


@pytest.mark.slow
def test_an_error_names_its_object_and_field(page):
    choose(page, "node-2")
    enter(page, "Memory", "16GB")
    expect(page.locator("#problem p")).to_have_text(
        'Not scheduled: Node node-2, field "Memory": enter an amount such as 16Gi or 16G'
    )
    click(page, "Export YAML")
    expect(page.locator("dialog .error")).to_contain_text('Fix the scenario first. Node node-2, field "Memory"')


@pytest.mark.slow
def test_the_notice_about_a_damaged_address_goes_with_the_first_edit(page, address):
    page.goto(address + VERSION_1[:60])
    expect(page.locator("#notes")).to_contain_text("damaged or cut off")
    click(page, "+ Node")
    expect(page.locator("#notes")).not_to_contain_text("damaged")


@pytest.mark.slow
def test_an_export_without_the_server_does_not_blame_the_scenario(page):
    page.evaluate("() => { window.fetch = () => Promise.reject(new TypeError('Failed to fetch')); }")
    click(page, "Export YAML")
    expect(page.locator("dialog .error")).to_contain_text("Not exported: the server does not answer")


@pytest.mark.slow
def test_the_fairness_view_shows_proportions_turns_and_a_loan_and_exports_for_its_policies(page):
    click(page, "Three teams")
    expect(page.get_by_label("Proportion order").locator(".order li")).to_have_count(12)
    expect(page.locator("#fairness .error")).to_have_count(0)  # speech has all its pods, so its limit is no news
    expect(page.get_by_label("Deserved against allocated")).not_to_contain_text("loan")
    enter(page, "Weight", "2")
    expect(page.get_by_label("Deserved against allocated")).to_contain_text("of that is a loan")
    click(page, "Export YAML")
    expect(page.locator("dialog p")).to_contain_text("--policy proportion")


def paste(page, *objects):
    paste_text(page, kubectl_get(*objects))


def paste_text(page, text):
    click(page, "Import YAML")
    enter(page, "YAML to import", text)
    click(page, "Import")
    expect(page.locator("dialog")).to_be_hidden()
    settle(page)


def open_link(page, address, rows, view="cycle"):
    packed = zlib.compress(json.dumps({"rows": rows, "view": view}).encode())
    page.goto("about:blank")
    page.goto(f"{address}#v1={base64.urlsafe_b64encode(packed).decode().rstrip('=')}")
    settle(page)


@pytest.mark.quick(only=[])
def test_copies_of_an_owned_pod_wait_for_capacity_and_start_on_a_new_node(page):
    paste(page, *node_with_owned_pod())
    choose(page, "cart-0")
    enter(page, "Pods", "4")
    click(page, "Result")
    expect(page.locator("#why .badge")).to_have_text("capacity")
    page.get_by_role("button", name="Apply: add 1 node").click()
    expect(caption(page)).to_have_text("Result: 4 of 4 pods bound")


@pytest.mark.quick(only=[])
def test_a_new_member_has_its_siblings_constraints_and_a_new_node_has_the_taint(page):
    paste(page, *running_gang())
    click(page, "Result", "+ Pod in tune", "Result")
    assert bound_pods(page) == {"tune-0 on big", "tune-pod-0 on big"}

    click(page, "+ Node", within="#later")
    click(page, "+ Pods", within="#editor section > .row")
    enter(page, "Pods", "5")
    enter(page, "CPU", "4")
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 6 of 7 pods bound")  # four fill slow, and none tolerates node-1
    click(page, "+ Pod in tune", "Result")
    assert "tune-pod-1 on node-1" in bound_pods(page)


@pytest.mark.quick(only=[])
def test_a_running_pod_counts_the_request_in_its_form(page):
    paste(page, *node_with_owned_pod())
    choose(page, "cart-0")
    enter(page, "Pods", "4")
    enter(page, "CPU", "1")
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 4 of 4 pods bound")
    expect(item(page, "big")).to_contain_text("CPU 4/4")
    enter(page, "CPU", "5")
    expect(page.locator("#notes")).to_contain_text("big is overfilled: its pods request 5 CPUs of 4")


@pytest.mark.slow
def test_a_stored_link_counts_a_pods_status_until_its_request_is_edited(page, address):
    status = running_pod("cart", "big", cpus=[2])["status"]
    status["containerStatuses"][0]["name"] = "main"
    extra = yaml.safe_dump({"spec": {"nodeName": "big"}, "status": status})
    open_link(
        page,
        address,
        [row("node", "big", cpu=4, memory="8Gi"), row("pods", "p", names="cart", count=4, cpu=1, extra=extra)],
    )
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 3 of 4 pods bound")
    choose(page, "4 pods")
    expect(page.locator("#total")).to_contain_text("counts 2 CPU")
    enter(page, "CPU", "1000m")
    expect(caption(page)).to_have_text("Result: 4 of 4 pods bound")
    page.reload()
    settle(page)
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 4 of 4 pods bound")


@pytest.mark.slow
def test_the_outline_adds_up_a_pods_containers(page):
    paste(page, dumped_node("big"), running_pod("meshed", "big", cpus=[2, "500m"]))
    expect(page.locator(".entry.kind-pods .muted")).to_have_text("2.5 CPU")
    choose(page, "meshed")
    enter(page, "CPU", "1")
    expect(page.locator(".entry.kind-pods .muted")).to_have_text("1.5 CPU")
    expect(item(page, "big")).to_contain_text("CPU 1.5/4")


@pytest.mark.slow
def test_an_import_without_nodes_keeps_the_queues_and_undo_removes_its_notice(page):
    click(page, "Three teams")
    paste(page, pod("probe", gpus=0))
    expect(page.locator(".entry.kind-queue b")).to_have_text(["ads", "speech", "vision"])
    expect(page.locator("#notes")).to_contain_text("your nodes and queues were kept")
    click(page, "+ Node", "Undo")
    expect(page.locator("#notes")).to_contain_text("were kept")
    click(page, "Undo")
    expect(page.locator("#notes")).not_to_contain_text("were kept")


@pytest.mark.slow
def test_the_focus_stays_in_the_section_of_a_removed_row(page):
    choose(page, "node-2")
    click(page, "Remove")
    expect(page.locator(".entry", has_text="node-1")).to_be_focused()
    page.keyboard.press("Enter")
    click(page, "Remove")
    expect(page.locator("#editor").get_by_role("button", name="+ Node")).to_be_focused()


@pytest.mark.slow
def test_the_fairness_view_opens_on_the_contended_resource_and_explains_a_capability_of_0(page, address):
    teams = [row("queue", "a"), row("pods", "p", queue="a", count=3, cpu=1, gpu=4)]
    open_link(page, address, [row("node", "n", cpu=64, gpu=8), *teams], view="fairness")
    current = page.locator("#fairness [aria-current=true]")
    expect(current).to_have_text("GPU")
    click(page, "CPU", within="#fairness")
    enter(page, "Capability CPU", "0")
    expect(current).to_have_text("CPU")
    expect(page.locator(".form")).to_contain_text("0 sets no limit on CPU or memory. For GPUs, it allows none")
    expect(page.locator("[data-key=a]")).to_contain_text("allocated 2")
    enter(page, "Capability GPUs", "0")
    expect(page.locator("[data-key=a]")).to_contain_text("allocated 0")


@pytest.mark.slow
def test_new_members_take_the_class_the_policy_and_the_workload_of_an_imported_tree(page):
    paste_text(page, tree_with(of_all={"priorityClassName": "patient"}))
    click(page, "Result")
    choose(page, "job")
    expect(page.get_by_label("Priority of the tree")).to_have_attribute("placeholder", "1000")
    click(page, "+ PodGroup", within=".form")
    expect(caption(page)).to_have_text("Result: 3 of 3 pods bound")
    click(page, "+ PodGroup", within="#editor section > .row")
    page.get_by_label("Parent").select_option(label="job")
    expect(page.locator("#tree .forest > li")).to_have_count(1)
    expect(caption(page)).to_have_text("Result: 5 of 5 pods bound")


@pytest.mark.slow
def test_a_new_group_gets_the_class_of_its_tree_when_the_edited_priority_is_cleared(page):
    paste_text(page, tree_with(of_all={"priorityClassName": "high"}))
    click(page, "Result")
    choose(page, "job")
    enter(page, "Priority of the tree", "5")
    click(page, "+ PodGroup", within=".form")
    expect(caption(page)).to_have_text("Result: 3 of 3 pods bound")
    enter(page, "Priority of the tree", "")
    expect(page.get_by_label("Priority of the tree")).to_have_attribute("placeholder", "1000")
    expect(page.locator(".entry.kind-composite")).to_contain_text("priority 1000")
    expect(caption(page)).to_have_text("Result: 3 of 3 pods bound")


@pytest.mark.slow
def test_a_group_that_only_passes_through_a_tree_keeps_its_priority(page):
    click(page, "Preemption", "Result")
    choose(page, "batch")
    page.get_by_label("Parent").focus()
    page.keyboard.press("ArrowDown")
    settle(page)
    expect(page.get_by_label("Priority of the tree")).to_have_value("100")
    page.keyboard.press("ArrowUp")
    settle(page)
    expect(page.get_by_label("Priority of the tree")).to_have_value("")
    expect(item(page, "decode-pod-0")).to_contain_text("bound")


@pytest.mark.slow
def test_a_priority_in_the_yaml_that_contradicts_the_form_is_an_error(page):
    click(page, "Preemption", "Result")
    choose(page, "decode")
    page.get_by_text("More", exact=True).click()
    enter(page, "Other fields, as YAML", "spec: {priority: 5}")
    expect(page.locator("#field-error")).to_contain_text("the form sets the priority 100; remove it here, or clear")
    enter(page, "Priority of the tree", "")
    expect(page.locator("#why")).to_contain_text("To mend it, give serving and all its groups and pods the same")


@pytest.mark.slow
def test_a_basic_child_of_a_gang_waits_until_its_remedy_is_applied(page):
    click(page, "Result")
    choose(page, "pg1")
    page.get_by_label("Policy").select_option("basic")
    expect(caption(page)).to_have_text("Result: 0 of 6 pods bound")
    expect(page.locator("#why")).to_contain_text("To mend it, make each group below sub1 a gang")
    page.get_by_role("button", name="Apply: give pg1 the policy gang with a minimum of 1").click()
    expect(caption(page)).to_have_text("Result: 2 of 6 pods bound")


@pytest.mark.slow
def test_each_view_names_the_release_that_an_older_node_selects(page, address):
    older = {"node-1": {"extra": "status: {nodeInfo: {kubeletVersion: v1.37.0}}"}}
    line = "This follows the rules of kube-scheduler 1.37."
    expect(page.locator("#notes")).not_to_contain_text("This follows")
    open_link(page, address, preset(**older))
    expect(page.locator("#notes")).to_contain_text(line)
    click(page, "Fairness")
    expect(page.locator("#notes")).to_contain_text(line)


@pytest.mark.slow
def test_the_fairness_view_counts_an_updated_workload_once(page, address):
    *rows, update = imported(as_list([*nodes(8), deployment("v1"), deployment("v2")]))
    open_link(page, address, [*rows, update | {"stage": "2"}], view="fairness")
    expect(page.locator("[data-key=default]")).to_contain_text("allocated 24")
    click(page, "Export YAML")
    expect(page.locator("dialog")).to_contain_text("prints the Fairness view's shares")


@pytest.mark.slow
def test_an_edit_of_a_dumped_workload_is_an_update(page):
    paste_text(page, (EXAMPLES / "rollout" / "dump.yaml").read_text())
    click(page, "Result")
    choose(page, "Deployment/web")
    dumped = page.get_by_label("Manifest", exact=True).input_value()
    enter(page, "Manifest", dumped.replace("replicas: 3", "replicas: 4", 1))
    expect(caption(page)).to_have_text("Result: 3 of 4 pods bound")
    expect(page.locator("#why .badge")).to_have_text("capacity")
    click(page, "+ Node", within="#later")
    expect(page.locator("#next")).to_be_focused()
    page.reload()
    settle(page)
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 4 of 4 pods bound")


@pytest.mark.slow
def test_a_link_loses_what_the_user_deletes_from_a_written_object(page):
    paste_text(page, (EXAMPLES / "rollout" / "new-image.yaml").read_text())
    choose(page, "Deployment/web")
    enter(page, "Manifest", page.get_by_label("Manifest", exact=True).input_value().replace("server:v2", "public"))
    linked = zlib.decompress(base64.urlsafe_b64decode(page.url.partition("#v1=")[2] + "===")).decode()
    assert ("public" in linked, "server:v2" in linked) == (True, False)


@pytest.mark.slow
def test_an_update_in_a_later_stage_is_a_rollout_that_can_get_stuck(page):
    paste_text(
        page, "---\n".join((EXAMPLES / "rollout" / name).read_text() for name in ("dump.yaml", "new-image.yaml"))
    )
    page.locator(".entry", has_text="Deployment/web").last.click()
    enter(page, "Arrives in stage", "2")
    click(page, "Result")
    expect(caption(page)).to_have_text("Result: 3 of 4 pods bound")
    for end in ("7xk2p", "b9wqd", "m4tzl"):
        expect(page.locator("#tree").locator(f"[data-key$='{end}'] .badge")).to_have_text("✓ bound")
    expect(page.locator("#why")).to_contain_text("rollout is stuck")


@pytest.mark.slow
def test_a_remedy_cannot_be_applied_while_an_edit_is_scheduled(page):
    click(page, "Result")
    apply = page.get_by_role("button", name="Apply: add 1 node")
    expect(apply).to_be_enabled()
    choose(page, "node-1")
    held = []
    page.route("**/api/cycle", lambda route: held.append(route))
    with page.expect_request("**/api/cycle"):
        page.get_by_label("Memory", exact=True).fill("8Gi")
    expect(apply).to_be_disabled()
    page.unroute("**/api/cycle")
    expect(apply).to_be_enabled()


@pytest.mark.slow
def test_fairness_keeps_the_focus_and_names_a_resource_that_no_node_has(page):
    click(page, "Three teams", "Memory")
    expect(page.locator("#fairness").get_by_role("button", name="Memory")).to_be_focused()
    choose(page, "10 pods")
    enter(page, "GPUs", "1")
    expect(page.locator("#fairness .notice")).to_have_text(
        "Pods of ads cannot start: they request GPU, which no node has."
    )


@pytest.mark.slow
def test_a_wide_tree_is_shown_whole_and_a_capital_p_plays(page, address):
    page.set_viewport_size({"width": 1280, "height": 800})
    leaves = [row("group", f"pg{at}", parent="root", minimum=1) for at in range(5)]
    open_link(page, address, [row("composite", "root", minimum=1), *leaves])
    expect(page.locator("#tree .leaf")).to_have_count(5)
    assert page.evaluate("tree.scrollWidth <= tree.clientWidth")
    page.keyboard.press("Shift+P")
    expect(page.locator("#play")).to_have_text("Pause")
