import { useLayoutEffect, useState } from "preact/hooks";

/** A value outside of components that components can follow. */
export class Cell<T> {
  readonly listeners = new Set<() => void>();

  constructor(public value: T) {}

  set(value: T): void {
    this.value = value;
    for (const listener of this.listeners) listener();
  }
}

export function useCell<T>(cell: Cell<T>): T {
  const [, setSeen] = useState(cell.value);
  useLayoutEffect(() => {
    const listener = () => setSeen(cell.value);
    cell.listeners.add(listener);
    listener();
    return () => cell.listeners.delete(listener);
  }, [cell]);
  return cell.value;
}
