// Confirms an action for a moment.
import { Cell, useCell } from "../lib/cell";

const SHOWN_MS = 5000;
const text = new Cell("");
let timer = 0;

export function toast(message: string): void {
  text.set(message);
  clearTimeout(timer);
  timer = window.setTimeout(() => text.set(""), SHOWN_MS);
}

export function Toast() {
  const message = useCell(text);
  return <div role="status">{message && <p class="toast">{message}</p>}</div>;
}
