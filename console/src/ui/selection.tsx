// The checkboxes of a table, and the bar that deletes the selected rows.
import { useState } from "preact/hooks";
import { count } from "../lib/format";
import { DeleteDialog, type Question, type Target } from "./deletion";
import { show } from "./dialog";

export interface Deletion<T> extends Question {
  /** It returns none for a row that cannot be selected. */
  targetsOf: (row: T) => Target[];
  nameOf: (row: T) => string;
}

/** A row that leaves `rows` does not count as selected. */
export function useSelection<T>(
  rows: T[],
  id: (row: T) => unknown,
  deletion?: Deletion<T> | false,
) {
  const [ids, setIds] = useState(new Set());
  if (!deletion) return undefined;
  const { targetsOf, nameOf, ...question } = deletion;
  const selectable = rows.filter((row) => targetsOf(row).length);
  const selected = selectable.filter((row) => ids.has(id(row)));
  const targets = selected.flatMap(targetsOf);
  const isAll = selected.length > 0 && selected.length === selectable.length;
  const select = (rows: T[]) => setIds(new Set(rows.map(id)));
  const clear = () => select([]);
  return {
    all: (
      <input
        type="checkbox"
        aria-label="Select all"
        disabled={!selectable.length}
        checked={isAll}
        indeterminate={!isAll && selected.length > 0}
        onChange={() => select(isAll ? [] : selectable)}
      />
    ),
    one: (row: T) => (
      <input
        type="checkbox"
        aria-label={`Select ${nameOf(row)}`}
        disabled={!targetsOf(row).length}
        checked={ids.has(id(row))}
        onChange={() =>
          select(ids.has(id(row)) ? selected.filter((other) => other !== row) : [...selected, row])
        }
      />
    ),
    bar: targets.length > 0 && (
      <div class="row selection">
        <b>{count(targets.length)} selected</b>
        <button
          class="danger"
          onClick={() => show(<DeleteDialog {...question} targets={targets} onDone={clear} />)}
        >
          Delete selected
        </button>
        <button class="quiet" onClick={clear}>
          Deselect
        </button>
      </div>
    ),
  };
}
