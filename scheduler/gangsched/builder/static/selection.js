// The row whose form is open. The pictures choose it too, and the editor draws it when `selection` fires "change".

export let selected = null;
export const selection = new EventTarget();

export function select(id) {
  selected = id;
  selection.dispatchEvent(new Event("change"));
}
