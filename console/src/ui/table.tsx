// Tables and their pages.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { count } from "../lib/format";
import { type Deletion, useSelection } from "./selection";

export const PAGE_ROWS = 50;

/** `look`: classes of styles/table.css. A PagedTable can be sorted by the columns that have a `key`. */
export type Column<T> = [
  title: string,
  cell: (row: T) => ComponentChildren,
  look?: string,
  key?: (row: T) => string | number,
];

export function textColumn<T>(title: string, of: (row: T) => string, look: string): Column<T> {
  return [title, of, look, of];
}

export function numberColumn<T>(
  title: string,
  of: (row: T) => number,
  look = "",
  format = count,
): Column<T> {
  return [title, (row) => format(of(row)), `number ${look}`, of];
}

type Order = { title: string; direction: "ascending" | "descending" };

interface TableProps<T> {
  label: string;
  rows: T[];
  columns: Column<T>[];
  id: (row: T) => string | number;
  /** Makes the whole row a link. */
  link?: (row: T) => string;
  isChosen?: (row: T) => boolean;
  /** Lets the user select rows and delete them. */
  deletion?: Deletion<T> | false;
  /** The part of `rows` that is shown. */
  page?: T[];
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

export function Table<T>({
  label,
  rows,
  columns,
  id,
  link,
  isChosen,
  deletion,
  page = rows,
  sorting,
}: TableProps<T>) {
  const selection = useSelection(rows, id, deletion);
  return (
    <>
      <div class="table">
        <table aria-label={label} onKeyDown={moveFocus}>
          <thead>
            <tr>
              {columns.map(([title, , look, key], i) => (
                <th
                  class={look}
                  aria-sort={sorting?.order?.title === title ? sorting.order.direction : undefined}
                >
                  {i === 0 && selection?.all}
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
            {page.map((row) => (
              <tr key={id(row)} aria-current={isChosen?.(row) || undefined}>
                {columns.map(([, cell, look], i) => (
                  <td class={look}>
                    {i === 0 && selection?.one(row)}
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
      {selection?.bar}
    </>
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
  const starts = pages.starts.filter((start) => start < props.rows.length); // rows may have gone
  const start = starts.at(-1) ?? 0;
  const end = start + PAGE_ROWS;
  return (
    <>
      <Table {...props} page={sorted(props, order).slice(start, end)} sorting={{ order, toggle }} />
      <Pager pages={{ ...pages, starts }} next={end < props.rows.length ? end : undefined} />
    </>
  );
}
