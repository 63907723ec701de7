// The rows being edited, and their undo history. rows.py defines the fields of a row.
// `changes` fires "edit" when one field changes, and "rows" when rows come, go or move.

export let rows = [];
export const changes = new EventTarget();

// The scheduler rejects a tree whose members disagree on these, so an edit applies to the whole tree.
const TREE_WIDE = ["priority", "namespace"];
const TEMPLATES = {
  node: { name: "node-", cpu: "4", memory: "16Gi" },
  composite: { name: "sub", policy: "gang", minimum: "1" },
  group: { name: "pg", policy: "gang", minimum: "2" },
  pods: { count: "2", cpu: "2" },
  queue: { name: "team-", weight: "1" },
};
// A new row takes over the other YAML of its model, such as tolerations, unless that has one of these fields.
const IDENTIFIES_ONE_OBJECT = /\b(uid|nodeName|hostname): (?!null)/;
const history = [];
let lastEdited = null;

export const byId = (id) => rows.find((row) => row.id === id);
export const ofKind = (...kinds) => rows.filter((row) => kinds.includes(row.kind));
export const childrenOf = (parent) => rows.filter((row) => row.parent === parent.id);
/** The queue that applies to a row is that of its root. */
export const queueOf = (row) => byId([...reachable(row, (each) => [byId(each.parent) ?? each])].at(-1).queue);
export const lastStage = () => Math.max(1, ...rows.flatMap((row) => [Number(row.stage) || 1, Number(row.until) || 1]));
export const canUndo = () => history.length > 0;

export function replace(newRows) {
  if (rows.length) remember();
  rows = structuredClone(newRows);
  announce("rows");
}

export function undo() {
  rows = history.pop() ?? rows;
  lastEdited = null;
  announce("rows");
}

export function edit(row, field, value) {
  remember(`${row.id} ${field}`);
  for (const each of editedWith(row, field)) each[field] = value;
  if (field === "policy") row.minimum ||= "1";
  if (field === "parent" && value) {
    for (const each of subtreeOf(row)) Object.assign(each, pick(byId(value), TREE_WIDE));
  }
  announce(["parent", "policy"].includes(field) ? "rows" : "edit");
}

/** The rows to which an edit applies. What arrives together with its group or queue moves to another stage with it. */
function editedWith(row, field) {
  if (TREE_WIDE.includes(field)) return treeOf(row);
  if (field !== "stage") return [row];
  const membersOf = (owner) => rows.filter((each) => (each.parent || each.queue) === owner.id);
  return [...reachable(row, membersOf)].filter((each) => (each.stage || "1") === (row.stage || "1"));
}

/** Adds a row in this stage, or in that of its parent if that is later. A new PodGroup or queue comes with pods. */
export function add(kind, stage, fields = {}) {
  remember();
  const arrives = Math.max(stage, Number(byId(fields.parent)?.stage) || 1);
  const timing = arrives > 1 ? { stage: String(arrives) } : {};
  const row = create(kind, { ...timing, ...fields });
  if (kind === "group") create("pods", { ...timing, parent: row.id });
  if (kind === "queue") create("pods", { ...timing, queue: row.id });
  announce("rows");
  return row;
}

export function remove(row) {
  remember();
  const gone = subtreeOf(row);
  rows = rows.filter((each) => !gone.has(each));
  for (const each of rows) if (each.queue === row.id) delete each.queue;
  announce("rows");
}

/** A new node resembles the last one, and new pods resemble the last ones of their group. */
function create(kind, fields) {
  const parent = byId(fields.parent);
  const model = kind === "node" ? ofKind("node").at(-1) : kind === "pods" && parent && childrenOf(parent).at(-1);
  const row = {
    id: unused("id", "r"),
    kind,
    ...TEMPLATES[kind],
    ...pick(model, ["cpu", "memory", "gpu", "labels"]),
    ...pick(parent, TREE_WIDE),
    ...fields,
  };
  if (model?.extra && !IDENTIFIES_ONE_OBJECT.test(model.extra)) row.extra = model.extra;
  const firstRoot = kind === "composite" && !parent && !rows.some((each) => each.name === "root");
  if (row.name) row.name = firstRoot ? "root" : unused("name", row.name);
  rows.push(row);
  return row;
}

function unused(field, prefix) {
  const taken = new Set(rows.map((row) => row[field]));
  let number = 1;
  while (taken.has(prefix + number)) number += 1;
  return prefix + number;
}

const pick = (row, fields) => (row ? Object.fromEntries(fields.map((field) => [field, row[field] ?? ""])) : {});
const subtreeOf = (row) => reachable(row, childrenOf);
const treeOf = (row) => reachable(row, (each) => [byId(each.parent) ?? each, ...childrenOf(each)]);

function reachable(row, neighboursOf) {
  const found = new Set([row]);
  for (const each of found) for (const neighbour of neighboursOf(each)) found.add(neighbour);
  return found;
}

/** Keystrokes in one field are undone together. */
function remember(edited = null) {
  if (edited === null || edited !== lastEdited) history.push(structuredClone(rows));
  lastEdited = edited;
}

const announce = (type) => changes.dispatchEvent(new Event(type));
