// Tables and their pages.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";

export const PAGE_ROWS = 50;

/** `look`: classes of styles/table.css. */
export type Column<T> = [title: string, cell: (row: T) => ComponentChildren, look?: string];

interface TableProps<T> {
  label: string;
  rows: T[];
  columns: Column<T>[];
  id: (row: T) => string | number;
  /** Makes the whole row a link. */
  link?: (row: T) => string;
  isChosen?: (row: T) => boolean;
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

export function Table<T>({ label, rows, columns, id, link, isChosen }: TableProps<T>) {
  return (
    <div class="table">
      <table aria-label={label} onKeyDown={moveFocus}>
        <thead>
          <tr>
            {columns.map(([title, , look]) => (
              <th class={look}>{title}</th>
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

/** For rows that are all in memory. */
export function PagedTable<T>(props: TableProps<T>) {
  const pages = usePages<number>([]);
  const end = (pages.start ?? 0) + PAGE_ROWS;
  return (
    <>
      <Table {...props} rows={props.rows.slice(pages.start, end)} />
      <Pager pages={pages} next={end < props.rows.length ? end : undefined} />
    </>
  );
}
