// The form of one row. It sends text as typed; the server decides whether it is valid.

import { el } from "./dom.js";
import { FORMS } from "./fields.js";
import { edit, ofKind } from "./scenario.js";

export function form(row, buttons) {
  const { title, main, more, note } = FORMS[row.kind];
  const applies = (field) => !(field.rootOnly && row.parent);
  const grid = (fields) =>
    el(
      "div.fields",
      fields.filter(applies).map((field) => labelled(row, field)),
    );
  return el(
    "div.form",
    { role: "group", "aria-label": `${title} form` },
    grid(main),
    row.kind === "pods" && el("p.muted", { id: "total" }),
    note && el("p.muted", note),
    more.length > 0 && el("details", el("summary", "More"), grid(more)),
    el("div.row", buttons),
  );
}

function labelled(row, field) {
  const input = control(field);
  input.id = `field-${field.name}`;
  input.value = row[field.name] ?? "";
  input.disabled = field.name === "minimum" && row.policy === "basic";
  input.addEventListener("input", () => edit(row, field.name, input.value));
  const style = { gridColumn: `span ${field.span}` };
  return el("div", { style }, el("label", { for: input.id }, field.label), input);
}

function control({ refers, none, options, lines, hint, stepped }) {
  if (refers) options = [["", none], ...ofKind(refers).map((row) => [row.id, row.name])];
  if (options)
    return el(
      "select",
      options.map(([value, text]) => el("option", { value }, text)),
    );
  if (lines) return el("textarea", { rows: lines, spellcheck: "false" });
  return el("input", { placeholder: hint, autocomplete: "off", spellcheck: "false", onkeydown: stepped && stepNumber });
}

/** Up and Down change a whole number. An input of type "number" would refuse "500m" and drop mistyped text. */
function stepNumber(event) {
  const input = event.target;
  const next = Number(input.value) + { ArrowUp: 1, ArrowDown: -1 }[event.key];
  if (!Number.isInteger(next) || next < 0) return;
  event.preventDefault();
  input.value = next;
  input.dispatchEvent(new Event("input"));
}
