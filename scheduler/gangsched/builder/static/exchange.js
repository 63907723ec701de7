// The dialogs that import and export YAML.

import { ask, start, TOO_LARGE } from "./api.js";
import { $, button, el, fill } from "./dom.js";
import { problemText } from "./editor.js";
import { ofKind, rows } from "./scenario.js";

const dialog = $("dialog");
// One element for the life of the page, so closing the dialog loses no pasted text.
const pasted = el("textarea", { rows: 16, "aria-label": "YAML to import", spellcheck: "false" });

export function openImport(onImported) {
  const error = el("p.error", { role: "alert" });

  async function send(files) {
    const answer = await ask("import", { files, rows: ofKind("node", "queue") });
    if (answer.problem) return fill(error, answer.problem.message);
    dialog.close();
    onImported(answer);
  }

  async function sendFiles({ target }) {
    const files = [...target.files];
    target.value = "";
    if (files.some((file) => file.size > start.maxBytes)) return fill(error, TOO_LARGE);
    send(await Promise.all(files.map(read)));
  }

  const picker = el("input", { type: "file", multiple: true, accept: ".yaml,.yml,.json", onchange: sendFiles });
  const submit = button("Import", () => send([{ name: "pasted text", text: pasted.value }]), { class: "primary" });
  open("Import YAML", [el("label", "Paste manifests below, or open files: ", picker), pasted, error], submit);
}

export async function openExport(view) {
  const { yaml, note, problem } = await ask("export", { rows, view });
  if (problem) {
    const lead = problem.isOfServer ? "Not exported:" : "Fix the scenario first.";
    return open("Export YAML", el("p.error", `${lead} ${problemText(problem)}`));
  }
  const href = URL.createObjectURL(new Blob([yaml], { type: "application/yaml" }));
  dialog.addEventListener("close", () => URL.revokeObjectURL(href), { once: true });
  const download = button("Download", () => el("a", { href, download: "scenario.yaml" }).click(), { class: "primary" });
  const text = el("textarea", { rows: 16, readonly: true, "aria-label": "Exported YAML" }, yaml);
  open("Export YAML", [el("p", note), text], download);
}

function open(title, content, action) {
  const buttons = el(
    "div.row",
    action,
    button("Close", () => dialog.close()),
  );
  fill(dialog, el("h2", { id: "dialog-title" }, title), content, buttons).showModal();
}

/** FileReader heeds a byte order mark, such as that of PowerShell's UTF-16; File.text() does not. */
function read(file) {
  return new Promise((resolve) => {
    const reader = new FileReader();
    reader.onload = () => resolve({ name: file.name, text: reader.result });
    reader.readAsText(file);
  });
}
