// The elements of a Redis collection, one page at a time.
import { fromBase64, textOf, toHex } from "../../lib/bytes";
import { plural } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { hasCode } from "../../server/api";
import type { Bucket } from "../../server/bucket";
import { canDelete, canEdit, type Collection, type Seen } from "../../server/element-changes";
import { type Element, isTree, listElements, NO_ELEMENTS } from "../../server/elements";
import type { Message } from "../../server/messages";
import { show } from "../../ui/dialog";
import { Await, Failure } from "../../ui/states";
import { type Column, PAGE_ROWS, Pager, Table, usePages } from "../../ui/table";
import { Value } from "../../ui/value";
import { AddElement, DeleteElement, EditElement, labelOf, TEXTS } from "./element-forms";
import { PutKey } from "./write";

function cellsOf({ id, texts, cut }: Element): string[] {
  const shown = texts.map(fromBase64).map((bytes) => textOf(bytes, cut) ?? toHex(bytes));
  if (cut) shown.push(`${shown.pop()}…`);
  return id ? [id, shown.map((text, i) => (i % 2 ? `${text} ` : `${text}=`)).join("")] : shown;
}

function Buttons({ seen, ...collection }: Collection & { seen: Seen }) {
  const label = labelOf(collection.kind, seen);
  return (
    <>
      {canEdit(collection.kind, seen.element) && (
        <button
          class="quiet"
          aria-label={`Edit ${label}`}
          onClick={() => show(<EditElement {...collection} seen={seen} />)}
        >
          Edit
        </button>
      )}
      {canDelete(collection.kind, seen.element) && (
        <button
          class="quiet danger"
          aria-label={`Delete ${label}`}
          onClick={() => show(<DeleteElement {...collection} seen={seen} />)}
        >
          Delete
        </button>
      )}
    </>
  );
}

function columnsOf(collection: Collection): Column<Seen>[] {
  const titles = collection.kind === "stream" ? ["Id", "Fields"] : TEXTS[collection.kind];
  return [
    ...titles.map((title, i): Column<Seen> => [
      title,
      ({ element }) => cellsOf(element)[i],
      "grow wrap mono",
    ]),
    ["", (seen) => <Buttons {...collection} seen={seen} />, "buttons"],
  ];
}

interface Props {
  bucket: Bucket;
  name: string;
  current: Message;
}

/** Earlier releases stored any value under any type. No Redis command can change such a key. */
function Unreadable({ error, ...target }: Props & { error: unknown }) {
  return (
    <>
      <Failure error={error} />
      <Value data={target.current.data} />
      <p>
        <button onClick={() => show(<PutKey {...target} />)}>Repair</button>
      </p>
    </>
  );
}

export function Elements({ bucket, name, current }: Props) {
  const pages = usePages<string>([]);
  const [limit, cursor] = [PAGE_ROWS, pages.start];
  const loaded = useLoad(() => listElements(bucket, name, limit, cursor), [cursor], {
    version: String(current.seq),
  });
  if (hasCode(loaded.error, NO_ELEMENTS) && !isTree(current) && !cursor)
    return <Unreadable bucket={bucket} name={name} current={current} error={loaded.error} />;
  return (
    <Await of={loaded}>
      {({ kind, length, elements, next }) => (
        <>
          <div class="row spread">
            <h3>{plural(length, "element")}</h3>
            <button onClick={() => show(<AddElement bucket={bucket} name={name} kind={kind} />)}>
              Add element
            </button>
          </div>
          <Table
            label="Elements"
            rows={elements.map((element, row) => ({ element, limit, cursor, row }))}
            id={({ row }) => row}
            columns={columnsOf({ bucket, name, kind })}
          />
          <Pager pages={pages} next={next} />
        </>
      )}
    </Await>
  );
}
