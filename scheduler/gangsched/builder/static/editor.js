// The editor: an outline of all rows, with the form of the selected one.

import { $, button, el, fill } from "./dom.js";
import { FORMS } from "./fields.js";
import { form } from "./form.js";
import { amount, counted, resourceName } from "./format.js";
import { stageForNewRows } from "./player.js";
import { add, byId, changes, childrenOf, ofKind, queueOf, remove } from "./scenario.js";
import { select, selected, selection } from "./selection.js";

const ADD_LABELS = { composite: "+ Composite", group: "+ PodGroup", pods: "+ Pods", node: "+ Node", queue: "+ Queue" };
const CHILD_KINDS = { composite: ["composite", "group"], group: ["pods"] };

let problem = null;
let queuesFirst = false;
let totals = {};
let priorities = {};

changes.addEventListener("rows", draw);
changes.addEventListener("edit", drawLabels);
selection.addEventListener("change", () => {
  draw();
  $(".form")?.scrollIntoView({ block: "nearest" });
});

export function arrangeFor(view) {
  queuesFirst = view === "fairness";
  select(queuesFirst ? ofKind("queue")[0]?.id : null);
}

/** Takes the requests and the priority that count, for each row whose fields show something else. */
export function showTotals(found) {
  ({ totals = {}, priorities = {} } = found);
  drawLabels();
}

/** Typing redraws only these texts, so the field keeps its cursor. */
function drawLabels() {
  for (const entry of document.querySelectorAll(".entry")) fill(entry, label(byId(entry.value)));
  if ($("#total")) fill($("#total"), totalText(totals[selected]));
  $("#field-priority")?.setAttribute("placeholder", priorities[selected] ?? 0);
}

function totalText(total) {
  if (!total) return "";
  const amounts = Object.entries(total).map(([name, value]) => `${amount(name, value)} ${resourceName(name)}`);
  const sum = amounts.join(", ") || "none";
  return `The fields hold the first container's requests. With its other YAML, the pod counts ${sum}.`;
}

/** Marks the row of a problem, and shows the message under its field if the form is open. */
export function markProblem(found) {
  problem = found;
  $("#field-error")?.remove();
  $("[aria-invalid]")?.removeAttribute("aria-invalid");
  for (const entry of document.querySelectorAll(".entry"))
    entry.classList.toggle("invalid", entry.value === found?.row);
  const input = found?.row && found.row === selected && document.getElementById(`field-${found.field}`);
  if (!input) return;
  input.setAttribute("aria-invalid", "true");
  input.setAttribute("aria-errormessage", "field-error");
  input.closest("details")?.setAttribute("open", "");
  input.parentElement.after(el("p.error", { id: "field-error" }, found.message));
}

function draw() {
  const focused = document.activeElement?.id;
  const queues = section("Queues", "queue");
  const others = [section("Groups and pods", "composite", "group", "pods"), section("Nodes", "node")];
  const imported = ofKind("other").length > 0 && section("Other objects", "other");
  fill($("#editor"), queuesFirst ? [queues, others] : [others, queues], imported);
  drawLabels();
  markProblem(problem);
  if (focused) document.getElementById(focused)?.focus({ preventScroll: true });
}

function section(title, ...kinds) {
  const members = ofKind(...kinds);
  const seen = new Set();
  // Groups whose parents form a cycle have no root, so the composites are offered once more.
  const tops = [...members.filter((row) => !byId(row.parent)), ...members.filter((row) => row.kind === "composite")];
  return el(
    "section",
    { "aria-label": title },
    el("h2", title),
    tops.map((row) => branch(row, 0, seen)),
    el(
      "div.row",
      kinds.filter((kind) => ADD_LABELS[kind]).map((kind) => addButton(kind)),
    ),
  );
}

function branch(row, depth, seen) {
  if (seen.has(row)) return [];
  seen.add(row);
  const open = row.id === selected;
  const entry = button(label(row), () => select(open ? null : row.id), {
    id: `row-${row.id}`,
    class: `entry kind-${row.kind}`,
    value: row.id,
    "aria-expanded": String(open),
    style: { paddingLeft: `${6 + 14 * Math.min(depth, 6)}px` },
  });
  const adders = (CHILD_KINDS[row.kind] ?? []).map((kind) => addButton(kind, { parent: row.id }));
  return [
    entry,
    open && form(row, [adders, button("Remove", () => removeAndMoveFocus(row), { class: "remove" })]),
    childrenOf(row).map((child) => branch(child, depth + 1, seen)),
  ];
}

/** The focus goes to the entry above the removed one, or else to the first button of its section. */
function removeAndMoveFocus(row) {
  const entry = document.getElementById(`row-${row.id}`);
  const section = entry.closest("section");
  const entries = [...section.querySelectorAll(".entry")];
  const above = entries[entries.indexOf(entry) - 1];
  remove(row);
  const firstOfSection = $(`#editor [aria-label="${section.ariaLabel}"] button`) ?? $("#editor button");
  (above ? document.getElementById(above.id) : firstOfSection).focus();
}

function addButton(kind, fields) {
  return button(ADD_LABELS[kind], async () => {
    const row = await add(kind, stageForNewRows(), fields);
    if (!row) return;
    select(row.id);
    $(".form input").focus();
  });
}

/** Imported pods often get a row each, which only their names tell apart. */
function podsLabel({ count, names }) {
  return count === "1" && names ? names.split(" ")[0] : counted(count, "pod");
}

const titleOf = (row) => (row.kind === "pods" ? podsLabel(row) : row.name || "(no name)");

/** The message of a problem, after the row and the field that it is about. */
export function problemText({ row: id, field, message }) {
  const row = byId(id);
  if (!row) return message;
  const { title, main, more } = FORMS[row.kind];
  const owner = byId(row.parent || row.queue);
  const subject = row.kind === "pods" ? `Pods${owner ? ` of ${titleOf(owner)}` : ""}` : `${title} ${titleOf(row)}`;
  const input = [...main, ...more].find(({ name }) => name === field);
  return input ? `${subject}, field "${input.label.replace("\n", " ")}": ${message}` : `${subject}: ${message}`;
}

/** The CPUs and GPUs of a row, as they were typed unless its pods count others. */
function amountsOf(row) {
  const total = row.kind === "pods" && totals[row.id];
  return total ? { cpu: total.cpu, gpu: total["nvidia.com/gpu"] } : row;
}

function label(row) {
  const { cpu, gpu } = amountsOf(row);
  const priority = Number(row.priority) || priorities[row.id];
  const facts = [
    row.policy === "gang" ? `min ${row.minimum}` : row.policy,
    !row.parent && priority && `priority ${priority}`,
    cpu && `${cpu} CPU`,
    gpu && `${gpu} GPU`,
    row.weight && `weight ${row.weight}`,
    queueOf(row)?.name,
    Number(row.stage) > 1 && `stage ${row.stage}`,
    row.during && "mid-cycle",
    row.until && `ends in ${row.until}`,
  ];
  return [el("b", titleOf(row)), el("span.muted", facts.filter(Boolean).join(" · "))];
}
