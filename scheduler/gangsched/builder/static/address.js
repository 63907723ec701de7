// The scenario in the address: "#v1=", then its JSON, deflated, in URL-safe Base64.

import { start } from "./api.js";
import { FORMS } from "./fields.js";

const PREFIX = "#v1=";

export async function encode(scenario) {
  const stream = new Blob([JSON.stringify(scenario)]).stream().pipeThrough(new CompressionStream("deflate"));
  const bytes = new Uint8Array(await new Response(stream).arrayBuffer());
  const base64 = btoa(Array.from(bytes, (byte) => String.fromCharCode(byte)).join(""));
  return PREFIX + base64.replaceAll("+", "-").replaceAll("/", "_").replaceAll("=", "");
}

/** Returns null for an address that is cut off, too large, or not a scenario. */
export async function decode(hash) {
  try {
    const base64 = hash.replace(PREFIX, "").replaceAll("-", "+").replaceAll("_", "/");
    const { rows, view } = JSON.parse(await inflate(Uint8Array.from(atob(base64), (char) => char.charCodeAt(0))));
    const valid = rows.every(isRow) && new Set(rows.map((row) => row.id)).size === rows.length;
    return valid ? { rows, view: view === "fairness" ? view : "cycle" } : null;
  } catch {
    return null;
  }
}

function isRow(row) {
  return row.id && Object.hasOwn(FORMS, row.kind) && Object.values(row).every((value) => typeof value === "string");
}

async function inflate(bytes) {
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  const reader = stream.pipeThrough(new TextDecoderStream()).getReader();
  let text = "";
  for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
    text += chunk.value;
    if (text.length > start.maxBytes) throw new RangeError("the scenario is too large");
  }
  return text;
}
