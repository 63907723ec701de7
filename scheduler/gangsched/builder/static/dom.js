// Builds DOM nodes. Strings always become text nodes, so no name is ever parsed as markup.

export const $ = (selector) => document.querySelector(selector);

/** el("p.muted", { title: "…", onclick }, "text", child). The attributes may be left out. */
export function el(selector, ...children) {
  const [tag, ...classes] = selector.split(".");
  const node = document.createElement(tag);
  node.classList.add(...classes);
  const attributes = children[0]?.constructor === Object ? children.shift() : {};
  for (const [name, value] of Object.entries(attributes)) {
    if (name.startsWith("on")) node.addEventListener(name.slice(2), value);
    else if (name === "style") Object.assign(node.style, value);
    else if (value !== false && value != null) node.setAttribute(name, value);
  }
  return fill(node, children);
}

/** Replaces the children of a node. Lists are flattened; false, null and "" are left out. */
export function fill(node, ...children) {
  node.replaceChildren(...children.flat(Infinity).filter((child) => child || child === 0));
  return node;
}

export const button = (label, onclick, attributes = {}) => el("button", { onclick, ...attributes }, label);

/** Marks the button with this value as the current one of its bar. */
export function markCurrent(bar, value) {
  for (const each of bar.querySelectorAll("button")) each.setAttribute("aria-current", each.value === value);
}
