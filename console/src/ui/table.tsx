// Tables and their pages.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

export const PAGE_ROWS = 50;

/** `look`: classes of styles/table.css. A PagedTable can be sorted by the columns that have a `key`. */
export type Column<T> = [
  title: string,
  cell: (row: T) => ComponentChildren,
  look?: string,
  key?: (row: T) => string | number,
];

type Order = { title: string; direction: "ascending" | "descending" };

interface TableProps<T> {
  label: string;
  rows: T[];
  columns: Column<T>[];
  id: (row: T) => string | number;
  /** Makes the whole row a link. */
  link?: (row: T) => string;
  isChosen?: (row: T) => boolean;
  sorting?: { order?: Order; toggle: (title: string) => void };
}

function moveFocus(event: KeyboardEvent): void {
  const row = (event.target as Element).closest("tr");
  const next = { ArrowDown: row?.nextElementSibling, ArrowUp: row?.previousElementSibling }[
    event.key
  ];
  if (!next) return;
  event.preventDefault();
  next.querySelector<HTMLElement>("a, button")?.focus();
}

export function Table<T>({ label, rows, columns, id, link, isChosen, sorting }: TableProps<T>) {
  return (
    <div class="table">
      <table aria-label={label} onKeyDown={moveFocus}>
        <thead>
          <tr>
            {columns.map(([title, , look, key]) => (
              <th
                class={look}
                aria-sort={sorting?.order?.title === title ? sorting.order.direction : undefined}
              >
                {sorting && key ? (
                  <button onClick={() => sorting.toggle(title)}>{title}</button>
                ) : (
                  title
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.map((row) => (
            <tr key={id(row)} aria-current={isChosen?.(row) || undefined}>
              {columns.map(([, cell, look], i) => (
                <td class={look}>
                  {link && i === 0 ? (
                    <a class="cover" href={link(row)}>
                      {cell(row)}
                    </a>
                  ) : (
                    cell(row)
                  )}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
    </div>
  );
}

/** The start of each page up to the current one. Another `identity` begins at the first again. */
export function usePages<T>(identity: unknown[]) {
  const id = JSON.stringify(identity);
  const [state, setState] = useState({ id, starts: [] as T[] });
  const starts = state.id === id ? state.starts : [];
  return { starts, start: starts.at(-1), setStarts: (starts: T[]) => setState({ id, starts }) };
}

export function Pager<T>({
  pages: { starts, setStarts },
  next,
}: {
  pages: ReturnType<typeof usePages<T>>;
  next?: T;
}) {
  if (!starts.length && !next) return null;
  // A disabled button would lose the focus while the page loads.
  return (
    <footer class="row spread">
      <button aria-disabled={!starts.length} onClick={() => setStarts(starts.slice(0, -1))}>
        Previous
      </button>
      <span class="muted">Page {starts.length + 1}</span>
      <button aria-disabled={!next} onClick={() => next && setStarts([...starts, next])}>
        Next
      </button>
    </footer>
  );
}

function sorted<T>({ rows, columns }: TableProps<T>, order?: Order): T[] {
  const key = columns.find(([title]) => title === order?.title)?.[3];
  if (!key) return rows;
  const sign = order?.direction === "ascending" ? 1 : -1;
  return [...rows].sort((a, b) => sign * (Number(key(a) > key(b)) - Number(key(a) < key(b))));
}

/** For rows that are all in memory. */
export function PagedTable<T>(props: TableProps<T>) {
  const [order, setOrder] = useState<Order>();
  const toggle = (title: string) => {
    const isReversed = order?.title === title && order.direction === "ascending";
    setOrder({ title, direction: isReversed ? "descending" : "ascending" });
  };
  const pages = usePages<number>([order]);
  const end = (pages.start ?? 0) + PAGE_ROWS;
  return (
    <>
      <Table
        {...props}
        rows={sorted(props, order).slice(pages.start, end)}
        sorting={{ order, toggle }}
      />
      <Pager pages={pages} next={end < props.rows.length ? end : undefined} />
    </>
  );
}
