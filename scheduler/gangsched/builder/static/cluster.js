// Draws node usage and the scheduling queue.

import { $, el, fill } from "./dom.js";
import { amount, counted, nameOf, percent, resourceName } from "./format.js";
import { editLink, revealFocus } from "./tree.js";

const CONTAINERS = { activeQ: "activeQ", backoffQ: "backoffQ", unschedulable: "unschedulable" };
const SHOWN_WHEN_USED = { pending: "held for requeue", incomplete: "incomplete" };
const MOST_LISTED_ENTITIES = 3;

export function drawNodes(items, focus, rowOf) {
  const pods = items.filter((item) => item.type === "pod");
  const requested = [...new Set(["cpu", ...pods.flatMap((pod) => Object.keys(pod.amounts))])];
  const topologyKeys = [...new Set(items.map((item) => item.topology).filter(Boolean))];
  const nodes = items
    .filter((item) => item.type === "node")
    .map((node) => {
      const held = ["bound", "assumed"].flatMap((state) =>
        pods.filter((pod) => pod.node === node.name && pod.state === state),
      );
      const domains = topologyKeys.filter((key) => node.labels[key]).map((key) => `${nameOf(key)} ${node.labels[key]}`);
      return el(
        "div.node",
        { "data-key": node.key, "data-focus": focus.includes(node.key) },
        el("div.spread", editLink(node, rowOf), el("span.muted", domains.join(", "))),
        requested.filter((resource) => node.amounts[resource]).map((resource) => usage(node, held, resource)),
      );
    });
  const legend = el("span.legend", el("i.solid"), "bound", el("i.striped"), "assumed");
  fill($("#nodes"), el("div.spread", el("h2", "Nodes"), legend), nodes.length ? nodes : el("p.muted", "No nodes yet."));
  revealFocus($("#nodes"));
}

function usage(node, pods, resource) {
  const capacity = node.amounts[resource];
  const users = pods.filter((pod) => pod.amounts[resource]);
  const used = users.reduce((sum, pod) => sum + pod.amounts[resource], 0);
  const segments = users.map((pod) => {
    const attributes = {
      title: `${pod.name}: ${pod.state}`,
      style: { width: percent(pod.amounts[resource], capacity) },
    };
    const wide = pod.amounts[resource] >= capacity / 5;
    return el(pod.state === "bound" ? "span.solid" : "span.striped", attributes, wide && nameOf(pod.parent ?? pod.key));
  });
  const text = `${resourceName(resource)} ${amount(resource, used)}/${amount(resource, capacity)} used`;
  return el("div.usage", el("div.bar", segments), el("span", text));
}

export function drawQueue(queue) {
  const shown = [
    ...Object.entries(CONTAINERS),
    ...Object.entries(SHOWN_WHEN_USED).filter(([key]) => queue[key].length),
  ];
  const lines = shown.map(([key, title]) => [el("dt", title), el("dd", { "data-key": key }, entities(queue[key]))]);
  fill($("#queue"), el("h2", "Scheduling queue"), el("dl", lines));
}

function entities(all) {
  const more = all.length - MOST_LISTED_ENTITIES;
  const listed = all.slice(0, MOST_LISTED_ENTITIES).map(({ key, pods, note }) => {
    return el("div.entity", el("b", nameOf(key)), ` ${counted(pods, "pod")}`, note && `, ${note}`);
  });
  return all.length ? [listed, more > 0 && `and ${more} more`] : el("span.muted", "empty");
}
