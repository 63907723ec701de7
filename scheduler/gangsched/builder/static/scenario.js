// The rows being edited, and their undo history. rows.py defines the fields of a row.
// `changes` fires "edit" when one field changes, and "rows" when rows come, go or move. It fires "busy" when
// a new row waits for the server.

import { ask } from "./api.js";

export let rows = [];
/** What the import of these rows had to say. */
export let notes = [];
export const changes = new EventTarget();

// The scheduler rejects a tree whose members disagree on these, so an edit applies to the whole tree.
// joining.py has the other such fields, which have no form.
const TREE_WIDE = ["priority", "namespace"];
const SET_BY_JOINING = [...TREE_WIDE, "extra", "edited"];
const TEMPLATES = {
  node: { name: "node-", cpu: "4", memory: "16Gi" },
  composite: { name: "sub", policy: "gang", minimum: "1" },
  group: { name: "pg", policy: "gang", minimum: "2" },
  pods: { count: "2", cpu: "2" },
  queue: { name: "team-", weight: "1" },
};
const history = [];
let lastEdited = null;
let latestMove = 0;

export const byId = (id) => rows.find((row) => row.id === id);
export const ofKind = (...kinds) => rows.filter((row) => kinds.includes(row.kind));
export const childrenOf = (parent) => rows.filter((row) => row.parent === parent.id);
/** The queue that applies to a row is that of its root. */
export const queueOf = (row) => byId([...reachable(row, (each) => [byId(each.parent) ?? each])].at(-1).queue);
export const lastStage = () => Math.max(1, ...rows.flatMap((row) => [Number(row.stage) || 1, Number(row.until) || 1]));
export const canUndo = () => history.length > 0;

export function replace(newRows, newNotes = notes) {
  if (rows.length) remember();
  notes = newNotes;
  rows = structuredClone(newRows);
  announce("rows");
}

export function undo() {
  if (canUndo()) ({ rows, notes } = history.pop());
  lastEdited = null;
  announce("rows");
}

export async function edit(row, field, value) {
  remember(`${row.id} ${field}`);
  if (field === "parent") takeBackJoining(row);
  // Only a cluster's object needs its former YAML. Any other must not keep in the link what the user deletes.
  if (row.kind === "other" && field === "extra" && /\bresourceVersion\b/.test(row.extra)) row.imported ??= row.extra;
  for (const each of editedWith(row, field)) set(each, field, value);
  if (field === "policy") row.minimum ||= "1";
  if (field === "parent" && value) {
    for (const each of subtreeOf(row)) for (const name of TREE_WIDE) set(each, name, byId(value)[name] ?? "");
    await joinTree(row);
  }
  announce(["parent", "policy"].includes(field) ? "rows" : "edit");
}

/**
 * The arrow keys move a row through each parent in the list, and it must keep nothing of the trees that it only passes.
 * Such moves are undone together, so the history has the rows as they were before the first.
 */
function takeBackJoining(row) {
  latestMove += 1;
  const earlier = history.at(-1).rows;
  for (const each of subtreeOf(row)) {
    const before = earlier.find(({ id }) => id === each.id);
    Object.assign(each, pick(before, SET_BY_JOINING));
  }
}

/** An edited field overrules the row's other YAML, so the server must know which ones the user has changed. */
function set(row, field, value) {
  row[field] = value;
  if (row.extra) row.edited = [...new Set([...(row.edited ? row.edited.split(" ") : []), field])].join(" ");
}

/** The rows to which an edit applies. What arrives together with its group or queue moves to another stage with it. */
function editedWith(row, field) {
  if (TREE_WIDE.includes(field)) return treeOf(row);
  if (field !== "stage") return [row];
  const membersOf = (owner) => rows.filter((each) => (each.parent || each.queue) === owner.id);
  return [...reachable(row, membersOf)].filter((each) => (each.stage || "1") === (row.stage || "1"));
}

/**
 * Adds a row in this stage, or in that of its parent if that is later. A new PodGroup or queue comes with pods.
 * Returns null if the row's model cannot be copied. The page then shows the model's problem.
 */
export async function add(kind, stage, fields = {}) {
  const inherited = await takenFrom(modelFor(kind, byId(fields.parent)));
  if (!inherited) {
    announce("rows");
    return null;
  }
  remember();
  const arrives = Math.max(stage, Number(byId(fields.parent)?.stage) || 1);
  const timing = arrives > 1 ? { stage: String(arrives) } : {};
  const row = create(kind, { ...inherited, ...timing, ...fields });
  if (kind === "group") create("pods", { ...timing, parent: row.id });
  if (kind === "queue") create("pods", { ...timing, queue: row.id });
  if (row.parent) await joinTree(row);
  announce("rows");
  return row;
}

/** Gives the row, and those below it, what the other YAML of its new tree states for all members. */
async function joinTree(row) {
  if (![...treeOf(row)].some((each) => each.extra)) return;
  announce("busy");
  const move = latestMove;
  const answer = await ask("join", { rows, id: row.id });
  if (move !== latestMove) return;
  // After a problem, the rows stay as they are, and the page shows that problem when it schedules them.
  for (const { id, extra = "", edited = "" } of answer.rows ?? []) {
    if (byId(id)) Object.assign(byId(id), { extra, edited });
  }
}

export function remove(row) {
  remember();
  const gone = subtreeOf(row);
  rows = rows.filter((each) => !gone.has(each));
  for (const each of rows) if (each.queue === row.id) delete each.queue;
  announce("rows");
}

/** A new node resembles the last one, and new pods resemble the last ones of their group. */
function modelFor(kind, parent) {
  if (kind === "node") return ofKind("node").at(-1);
  return kind === "pods" && parent ? childrenOf(parent).at(-1) : undefined;
}

/** The fields that a new row takes from its model, or null. copies.py says what it takes of the other YAML. */
async function takenFrom(model) {
  const fields = pick(model, ["cpu", "memory", "gpu", model?.kind === "node" ? "labels" : "priority"]);
  if (!model?.extra) return fields;
  announce("busy");
  const { extra, problem } = await ask("copy", { row: model });
  return problem ? null : { ...fields, extra, ...pick(model, ["edited"]) };
}

function create(kind, fields) {
  const parent = byId(fields.parent);
  const row = { id: unused("id", "r"), kind, ...TEMPLATES[kind], ...fields };
  for (const field of parent ? TREE_WIDE : []) row[field] = parent[field] || row[field] || "";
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
  if (edited === null || edited !== lastEdited) history.push({ rows: structuredClone(rows), notes });
  lastEdited = edited;
}

const announce = (type) => changes.dispatchEvent(new Event(type));
