// Amounts and states as people read them.

import { el } from "./dom.js";

const RESOURCES = new Map([
  ["cpu", "CPU"],
  ["memory", "Memory"],
  ["nvidia.com/gpu", "GPU"],
]);
const UNITS = [
  ["Ti", 2 ** 40],
  ["Gi", 2 ** 30],
  ["Mi", 2 ** 20],
  ["Ki", 2 ** 10],
];

// Each state has a symbol and its name beside its colour.
const TONES = [
  ["good", "✓", ["bound", "ready", "Success", "running"]],
  ["busy", "◐", ["assumed", "Wait", "partly running", "nominated"]],
  ["busy", "●", ["queued"]],
  ["busy", "+", ["arrived"]],
  ["undone", "↺", ["reverted", "S→F"]],
  ["undone", "…", ["waiting", "not ready"]],
  ["quiet", "»", ["skipped"]],
  ["quiet", "○", ["pending", "finished", "no pods", ""]],
];

const styleOf = (state) => TONES.find(([, , states]) => states.includes(state)) ?? ["bad", "✕"];
export const toneOf = (state) => styleOf(state)[0];
export const badge = (state) => state && el(`span.badge.${toneOf(state)}`, `${styleOf(state)[1]} ${state}`);

export const nameOf = (key) => key.split("/").at(-1);
export const resourceName = (resource) => RESOURCES.get(resource) ?? resource;
export const counted = (count, noun) => `${count} ${noun}${Number(count) === 1 ? "" : "s"}`;
export const percent = (part = 0, whole = 1) => `${Number((whole ? (100 * part) / whole : 0).toFixed(1))}%`;

export function amount(resource, value = 0) {
  const inBytes = /^(memory|ephemeral-storage|hugepages-.*)$/.test(resource);
  const [suffix, size] = (inBytes && UNITS.find((unit) => value >= unit[1])) || ["", 1];
  return `${Number((value / size).toFixed(value < 1 ? 3 : 2))}${suffix}`;
}
