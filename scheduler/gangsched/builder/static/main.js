// Connects the parts: after each edit, the scenario goes to the address and to the server, and the answer is drawn.

import { decode, encode } from "./address.js";
import { ask, start } from "./api.js";
import { $, button, el, fill, markCurrent } from "./dom.js";
import { arrangeFor, markProblem, problemText, select } from "./editor.js";
import { openExport, openImport } from "./exchange.js";
import { drawFairness } from "./fairness.js";
import { load, rewind } from "./player.js";
import { canUndo, changes, replace, rows, undo } from "./scenario.js";

const TYPING_PAUSE_MILLISECONDS = 200;
const DAMAGED = "The scenario in the address is damaged or cut off, so it was not opened.";
const VIEWS = { cycle: load, fairness: drawFairness };

let view = "cycle";
let notes = [];
let revision = 0;
let requests = Promise.resolve();

function open(scenario) {
  rewind();
  replace(scenario.rows);
  notes = scenario.notes ?? [];
  switchTo(scenario.view ?? "cycle");
}

async function openAddress() {
  const fallback = start.imported ?? start.presets[0];
  const damaged = { ...fallback, notes: [DAMAGED] };
  open(location.hash ? ((await decode(location.hash)) ?? damaged) : fallback);
}

function switchTo(name) {
  view = name;
  for (const each of Object.keys(VIEWS)) $(`#${each}`).hidden = each !== view;
  markCurrent($("#views"), view);
  arrangeFor(view);
  refreshAfter(0);
}

/** One request runs at a time, and only for the latest revision. */
function refreshAfter(milliseconds) {
  const mine = ++revision;
  const isLatest = () => mine === revision;
  $("main").setAttribute("aria-busy", "true");
  $("#undo").disabled = !canUndo();
  setTimeout(async () => {
    const hash = await encode({ rows, view });
    if (!isLatest()) return;
    history.replaceState(null, "", hash);
    requests = requests.then(() => isLatest() && ask(view, { rows }));
    const answer = await requests;
    if (isLatest()) draw(answer);
  }, milliseconds);
}

/** After bad input, the last good picture stays, dimmed. */
function draw(answer) {
  const { problem, warnings = [] } = answer;
  const preset = start.presets.find((each) => JSON.stringify(each.rows) === JSON.stringify(rows));
  const notices = [...new Set([...notes, ...warnings])].map((text) => el("p.notice", text));
  markCurrent($("#presets"), preset?.title);
  fill(
    $("#notes"),
    el("p.muted", preset?.about ?? "Your scenario. The address holds it, so you can share it."),
    notices,
  );
  markProblem(problem);
  const showField = problem?.row && button("Show the field", () => select(problem.row));
  fill($("#problem"), problem && [el("p.error", `Not scheduled: ${problemText(problem)}`), showField]);
  $(`#${view}`).inert = Boolean(problem);
  if (!problem) VIEWS[view](answer);
  $("main").setAttribute("aria-busy", "false");
}

async function copyLink() {
  const link = new URL(await encode({ rows, view }), location.href);
  fill(
    $("#share"),
    await navigator.clipboard.writeText(link.href).then(
      () => "✓ Copied",
      () => "Copy the address bar",
    ),
  );
  setTimeout(() => fill($("#share"), "Copy link"), 2000);
}

function onChange(milliseconds) {
  notes = notes.filter((note) => note !== DAMAGED);
  refreshAfter(milliseconds);
}

changes.addEventListener("rows", () => onChange(0));
changes.addEventListener("edit", () => onChange(TYPING_PAUSE_MILLISECONDS));
window.addEventListener("hashchange", openAddress);
$("#presets").append(...start.presets.map((each) => button(each.title, () => open(each), { value: each.title })));
for (const each of $("#views").children) each.onclick = () => switchTo(each.value);
$("#undo").onclick = undo;
$("#import").onclick = () => openImport(open);
$("#export").onclick = () => openExport(view);
$("#share").onclick = copyLink;
await openAddress();
