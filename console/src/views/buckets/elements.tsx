// The elements of a Redis collection, one page at a time.
import { fromBase64, textOf, toHex } from "../../lib/bytes";
import { plural } from "../../lib/format";
import { useLoad } from "../../lib/load";
import type { Bucket } from "../../server/bucket";
import { type Element, listElements } from "../../server/elements";
import { Await } from "../../ui/states";
import { type Column, PAGE_ROWS, Pager, Table, usePages } from "../../ui/table";

const TITLES: Record<string, string[]> = {
  list: ["Element"],
  set: ["Member"],
  hash: ["Field", "Value"],
  zset: ["Member", "Score"],
  stream: ["Id", "Fields"],
};

function cellsOf({ id, texts, cut }: Element): string[] {
  const shown = texts.map(fromBase64).map((bytes) => textOf(bytes, cut) ?? toHex(bytes));
  if (cut) shown.push(`${shown.pop()}…`);
  return id ? [id, shown.map((text, i) => (i % 2 ? `${text} ` : `${text}=`)).join("")] : shown;
}

export function Elements({ bucket, name, seq }: { bucket: Bucket; name: string; seq: number }) {
  const pages = usePages<string>([]);
  const loaded = useLoad(() => listElements(bucket, name, PAGE_ROWS, pages.start), [pages.start], {
    version: String(seq),
  });
  return (
    <Await of={loaded}>
      {({ kind, length, elements, next }) => (
        <>
          <h3>{plural(length, "element")}</h3>
          <Table
            label="Elements"
            rows={elements.map((element, at) => ({ at, cells: cellsOf(element) }))}
            id={({ at }) => at}
            columns={TITLES[kind]!.map((title, i): Column<{ cells: string[] }> => [
              title,
              ({ cells }) => cells[i],
              "grow wrap mono",
            ])}
          />
          <Pager pages={pages} next={next} />
        </>
      )}
    </Await>
  );
}
