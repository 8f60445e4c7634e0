// The keys of a bucket as a tree by their dots, one folder and one page at a time.
import { useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { amend, hrefWith } from "../../lib/route";
import { bucketOf } from "../../server/bucket";
import { type KeyRow, listKeys, searchFor } from "../../server/keys";
import { Icon } from "../../ui/icon";
import { Input, TimeInput } from "../../ui/inputs";
import { Badge, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { PAGE_ROWS, Pager, Table, usePages } from "../../ui/table";
import type { TabProps } from "../kind";
import { Key } from "./key";

function Path({ root, folder }: { root: string; folder: string }) {
  const tokens = folder.match(/[^.]+\./g) ?? [];
  return (
    <nav class="path" aria-label="Folder">
      <a href={hrefWith({ folder: "" })}>{root}</a>
      {tokens.map((token, i) => (
        <>
          {" "}
          › <a href={hrefWith({ folder: tokens.slice(0, i + 1).join("") })}>{token.slice(0, -1)}</a>
        </>
      ))}
    </nav>
  );
}

export function Keys({ stream, name, at: { folder = "", filter = "", item, at } }: TabProps) {
  const bucket = bucketOf(stream);
  const [deleted, setDeleted] = useState(false);
  // Times are shown in whole seconds, so a chosen second includes what was written in it.
  const asOf = at?.replace(".000Z", ".999999999Z");
  const query = {
    ...searchFor(filter, bucket.prefix + folder),
    folders: !filter,
    deleted,
    as_of_time: asOf,
    limit: PAGE_ROWS,
  };
  const pages = usePages<string>([query]);
  // A search may look at every key, so it is not repeated for each change.
  const loaded = useLoad(
    () => listKeys(bucket.stream, { ...query, after: pages.start }),
    [query, pages.start],
    { version: filter || at ? "" : bucket.version },
  );
  const keyOf = (row: KeyRow) => row.key.slice(bucket.prefix.length);
  return (
    <>
      <div class="row tools">
        <Input
          label="Filter keys"
          placeholder="Part of a key, or users.*.name"
          value={filter}
          onChange={(filter) => amend({ filter })}
        />
        <label class="row muted">
          <input type="checkbox" checked={deleted} onChange={() => setDeleted(!deleted)} />
          Deleted keys
        </label>
        <TimeInput label="As of" value={at ?? ""} onChange={(at) => amend({ at })} />
      </div>
      {at && (
        <div class="notice warn">
          <p>
            This is the bucket as it was at <Time of={at} />.{" "}
            {loaded.data?.exact === false &&
              "Revisions that its history no longer holds may be missing."}
          </p>
          <a href={hrefWith({ at: "" })}>Back to now</a>
        </div>
      )}
      <div class="split narrow-list">
        <div class="card">
          <header>
            <Path root={name} folder={folder} />
          </header>
          <Await of={loaded}>
            {({ keys }) =>
              keys.length ? (
                <Table
                  label="Keys"
                  rows={keys}
                  id={keyOf}
                  isChosen={(row) => keyOf(row) === item}
                  link={(row) => hrefWith(row.seq ? { item: keyOf(row) } : { folder: keyOf(row) })}
                  columns={[
                    [
                      "Key",
                      (row) => (
                        <span title={keyOf(row)}>
                          <Icon name={row.seq ? "buckets" : "folder"} />
                          {keyOf(row).slice(folder.length)}
                        </span>
                      ),
                      "grow mono",
                    ],
                    [
                      "Revision",
                      (row) => (row.deleted ? <Badge>deleted</Badge> : (row.seq ?? "›")),
                      "number muted",
                    ],
                  ]}
                />
              ) : (
                <Empty title={filter ? "No key matches" : "No keys here"} />
              )
            }
          </Await>
          <Pager pages={pages} next={loaded.data?.last} />
        </div>
        {item ? (
          <Key key={`${item} ${at}`} bucket={bucket} name={item} asOf={asOf} />
        ) : (
          <Empty icon="buckets" title="Choose a key">
            Its value and history appear here.
          </Empty>
        )}
      </div>
    </>
  );
}
