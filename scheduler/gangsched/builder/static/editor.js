// The editor: an outline of all rows, with the form of the selected one.

import { $, button, el, fill } from "./dom.js";
import { FORMS } from "./fields.js";
import { form } from "./form.js";
import { counted } from "./format.js";
import { stageForNewRows } from "./player.js";
import { add, byId, changes, childrenOf, ofKind, queueOf, remove } from "./scenario.js";

const ADD_LABELS = { composite: "+ Composite", group: "+ PodGroup", pods: "+ Pods", node: "+ Node", queue: "+ Queue" };
const CHILD_KINDS = { composite: ["composite", "group"], group: ["pods"] };

let selected = null;
let problem = null;
let queuesFirst = false;

changes.addEventListener("rows", draw);
// Typing redraws only the outline's labels, so the field keeps its cursor.
changes.addEventListener("edit", () => {
  for (const entry of document.querySelectorAll(".entry")) fill(entry, label(byId(entry.value)));
});

export function select(id) {
  selected = id;
  draw();
  $(".form")?.scrollIntoView({ block: "nearest" });
}

export function arrangeFor(view) {
  queuesFirst = view === "fairness";
  selected = queuesFirst ? ofKind("queue")[0]?.id : null;
  draw();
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
    open && form(row, [adders, button("Remove", () => remove(row), { class: "remove" })]),
    childrenOf(row).map((child) => branch(child, depth + 1, seen)),
  ];
}

function addButton(kind, fields) {
  return button(ADD_LABELS[kind], () => {
    select(add(kind, stageForNewRows(), fields).id);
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

function label(row) {
  const facts = [
    row.policy === "gang" ? `min ${row.minimum}` : row.policy,
    row.cpu && `${row.cpu} CPU`,
    row.gpu && `${row.gpu} GPU`,
    row.weight && `weight ${row.weight}`,
    queueOf(row)?.name,
    Number(row.stage) > 1 && `stage ${row.stage}`,
    row.during && "mid-cycle",
    row.until && `ends in ${row.until}`,
  ];
  return [el("b", titleOf(row)), el("span.muted", facts.filter(Boolean).join(" · "))];
}
