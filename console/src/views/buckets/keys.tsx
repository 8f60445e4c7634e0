// The keys of a bucket as a tree by their dots, one folder and one page at a time.
import { useEffect, useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { amend, hrefWith } from "../../lib/route";
import { searchesFor } from "../../lib/search";
import { type Bucket, bucketOf, swap } from "../../server/bucket";
import { findKeys, type KeyRow } from "../../server/keys";
import { Icon } from "../../ui/icon";
import { Input, TimeInput } from "../../ui/inputs";
import { Badge, Time } from "../../ui/parts";
import { Path } from "../../ui/path";
import { Await, Empty } from "../../ui/states";
import { type Column, PAGE_ROWS, Pager, Table, usePages } from "../../ui/table";
import type { TabProps } from "../kind";
import { Expiry, EXPIRY_POLL_MS, msLeft } from "./expiry";
import { Key } from "./key";

async function deleteKey(bucket: Bucket, key: string, revision: number): Promise<void> {
  if ("lostTo" in (await swap(bucket, key, null, revision)))
    throw new Error("Somebody changed this key first.");
}

function expiryColumn(now: string): Column<KeyRow> {
  return ["Expires", (row) => row.seq && <Expiry of={row} now={now} />, "number muted"];
}

export function Keys({ stream, name, at: { folder = "", filter = "", item, at } }: TabProps) {
  const bucket = bucketOf(stream);
  const [deleted, setDeleted] = useState(false);
  // Times are shown in whole seconds, so a chosen second includes what was written in it.
  const asOf = at?.replace(".000Z", ".999999999Z");
  const query = {
    folders: !filter,
    deleted,
    expiry: !at || undefined,
    as_of_time: asOf,
    limit: PAGE_ROWS,
  };
  const pages = usePages<string>([query, folder, filter]);
  // A search may look at every key, so it is repeated only when one of its results is due to end.
  const [dueAt, setDueAt] = useState("");
  const loaded = useLoad(
    () =>
      findKeys(bucket.stream, searchesFor(filter, bucket.prefix, folder), {
        ...query,
        after: pages.start,
      }),
    [query, folder, filter, pages.start],
    {
      version: filter || at ? dueAt : dueAt + bucket.version,
      everyMs: filter || at ? undefined : EXPIRY_POLL_MS,
    },
  );
  const rows = loaded.data?.keys ?? [];
  useEffect(() => {
    if (rows.some((row) => msLeft(row, bucket.now) <= 0)) setDueAt(bucket.now);
  }, [bucket.now]);
  const mayExpire = !at && (bucket.mayExpire || rows.some(({ lease }) => lease));
  const keyOf = (row: KeyRow) => row.key.slice(bucket.prefix.length);
  return (
    <>
      <div class="row tools">
        <Input
          label="Filter keys"
          placeholder="Part of a key, cart_12* or users.*.name"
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
      <div class="split">
        <div class="card">
          <header>
            <Path root={name} folder={folder} separator="." />
          </header>
          <Await of={loaded}>
            {({ keys }) =>
              keys.length ? (
                <Table
                  label="Keys"
                  rows={keys}
                  id={keyOf}
                  deletion={
                    bucket.isWritable &&
                    !at && {
                      noun: "key",
                      warning:
                        "A delete takes one place in a key's history. With a history of 1, the value is gone for good.",
                      nameOf: keyOf,
                      targetsOf: (row) =>
                        row.seq && !row.deleted
                          ? [
                              {
                                name: keyOf(row),
                                remove: () => deleteKey(bucket, keyOf(row), row.seq!),
                              },
                            ]
                          : [],
                    }
                  }
                  isChosen={(row) => keyOf(row) === item}
                  link={(row) => hrefWith(row.seq ? { item: keyOf(row) } : { folder: keyOf(row) })}
                  columns={[
                    [
                      "Key",
                      (row) => (
                        <>
                          <Icon name={row.seq ? "buckets" : "folder"} />
                          {keyOf(row).slice(folder.length)}
                        </>
                      ),
                      "grow wrap mono",
                    ],
                    [
                      "Revision",
                      (row) => (row.deleted ? <Badge>deleted</Badge> : (row.seq ?? "›")),
                      mayExpire ? "number wide muted" : "number muted",
                    ],
                    ["Written", ({ time }) => time && <Time of={time} />, "wider muted"],
                    ...(mayExpire ? [expiryColumn(bucket.now)] : []),
                  ]}
                />
              ) : (
                <Empty title={filter ? "No key matches" : "No keys here"}>
                  {filter && folder && <a href={hrefWith({ folder: "" })}>Search all folders</a>}
                </Empty>
              )
            }
          </Await>
          <Pager pages={pages} next={loaded.data?.last} />
        </div>
        {item && <Key key={`${item} ${at}`} bucket={bucket} name={item} asOf={asOf} />}
      </div>
    </>
  );
}
