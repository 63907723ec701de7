// Connects the parts: after each edit, the scenario goes to the address and to the server, and the answer is drawn.

import { decode, encode } from "./address.js";
import { ask, start } from "./api.js";
import { $, button, el, fill, markCurrent } from "./dom.js";
import { arrangeFor, markProblem, problemText, showTotals } from "./editor.js";
import { openExport, openImport } from "./exchange.js";
import { drawFairness, forgetResource } from "./fairness.js";
import { load, rewind } from "./player.js";
import { canUndo, changes, notes, ofKind, replace, rows, undo } from "./scenario.js";
import { select } from "./selection.js";

const TYPING_PAUSE_MILLISECONDS = 200;
const DAMAGED = "The scenario in the address is damaged or cut off, so it was not opened.";
const VIEWS = { cycle: load, fairness: drawFairness };

let view = "cycle";
let addressIsDamaged = false;
let revision = 0;
let requests = Promise.resolve();
let newEntries = Promise.resolve();

function open(scenario) {
  rewind();
  forgetResource();
  showTotals({});
  replace(scenario.rows, scenario.notes ?? []);
  switchTo(scenario.view ?? "cycle");
}

/** The replaced scenario stays in the browser's history, with any edit that has not reached the address yet. */
function openInNewEntry(scenario) {
  if (JSON.stringify(scenario.rows) !== JSON.stringify(rows)) {
    const replaced = encode({ rows, view });
    newEntries = newEntries.then(async () => {
      history.replaceState(null, "", await replaced);
      history.pushState(null, "");
    });
  }
  open(scenario);
}

async function openAddress() {
  const mine = ++revision; // the scenario that is shown must not overwrite the entry that Back has reached
  $("main").setAttribute("aria-busy", "true");
  const fallback = start.imported ?? start.presets[0];
  const scenario = location.hash ? await decode(location.hash) : fallback;
  if (mine !== revision) return;
  open(scenario ?? fallback);
  addressIsDamaged = !scenario;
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
    await newEntries;
    if (!isLatest()) return;
    history.replaceState(null, "", hash);
    requests = requests.then(() => isLatest() && askForView());
    const answer = await requests;
    if (isLatest()) draw(answer);
  }, milliseconds);
}

async function askForView() {
  const answer = await ask(view, { rows });
  if (answer.problem || !ofKind("pods", "group", "composite").length) return answer;
  const { totals, priorities } = await ask("totals", { rows });
  return { ...answer, totals, priorities };
}

/** After bad input, the last good picture stays, dimmed. */
function draw(answer) {
  const { problem, warnings = [] } = answer;
  const preset = start.presets.find((each) => JSON.stringify(each.rows) === JSON.stringify(rows));
  const texts = new Set([...(addressIsDamaged ? [DAMAGED] : []), ...notes, ...warnings]);
  const notices = [...texts].map((text) => el("p.notice", text));
  markCurrent($("#presets"), preset?.title);
  fill(
    $("#notes"),
    el("p.muted", preset?.about ?? "Your scenario. The address holds it, so you can share it."),
    notices,
  );
  showTotals(answer);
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
  addressIsDamaged = false;
  refreshAfter(milliseconds);
}

changes.addEventListener("rows", () => onChange(0));
changes.addEventListener("edit", () => onChange(TYPING_PAUSE_MILLISECONDS));
changes.addEventListener("busy", () => $("main").setAttribute("aria-busy", "true"));
window.addEventListener("hashchange", openAddress);
for (const each of start.presets) {
  $("#presets").append(button(each.title, () => openInNewEntry(each), { value: each.title }));
}
for (const each of $("#views").children) each.onclick = () => switchTo(each.value);
$("#undo").onclick = undo;
$("#import").onclick = () => openImport(openInNewEntry);
$("#export").onclick = () => openExport(view);
$("#share").onclick = copyLink;
await openAddress();
