// Object stores as a kind of stream, and the list of a store's objects.
import { useState } from "preact/hooks";
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { amend, hrefWith } from "../../lib/route";
import { listObjects } from "../../server/objects";
import { Icon } from "../../ui/icon";
import { Input } from "../../ui/inputs";
import { Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { PagedTable } from "../../ui/table";
import type { Kind, TabProps } from "../kind";
import { ObjectDetail } from "./object";
import { DropZone, UploadButton } from "./upload";

const OBJECTS_AT_ONCE = 5000;

function Objects({ stream, name: store, at: { filter = "", item } }: TabProps) {
  const [limit, setLimit] = useState(OBJECTS_AT_ONCE);
  const version = `${stream.state.last_seq} ${stream.state.messages}`;
  const loaded = useLoad(() => listObjects(store, limit), [limit], { version });
  const rows =
    loaded.data?.objects.filter(({ name }) => name.toLowerCase().includes(filter.toLowerCase())) ??
    [];
  return (
    <div class="split">
      <div class="card">
        <header class="row">
          <Input label="Filter objects" value={filter} onChange={(filter) => amend({ filter })} />
          {loaded.data && <span class="muted">{plural(rows.length, "object")}</span>}
        </header>
        <Await of={loaded}>
          {({ objects, hasMore, unreadable }) => (
            <>
              {unreadable > 0 && (
                <p class="notice warn">{plural(unreadable, "description")} cannot be read.</p>
              )}
              {hasMore && (
                <div class="notice">
                  <p>The list and its filter cover {count(objects.length)} objects so far.</p>
                  <button onClick={() => setLimit(4 * limit)}>Load more</button>
                </div>
              )}
              {rows.length ? (
                <PagedTable
                  key={filter}
                  label="Objects"
                  rows={rows}
                  id={({ name }) => name}
                  link={({ name }) => hrefWith({ item: name })}
                  isChosen={({ name }) => name === item}
                  columns={[
                    [
                      "Name",
                      ({ name, options }) => (
                        <span title={name}>
                          <Icon name={options?.link ? "link" : "file"} />
                          {name}
                        </span>
                      ),
                      "grow",
                    ],
                    [
                      "Size",
                      (object) => (object.options?.link ? "link" : size(object.size)),
                      "number",
                    ],
                    ["Written", ({ mtime }) => <Time of={mtime} />, "wide muted"],
                  ]}
                />
              ) : (
                <Empty title={filter ? "No object matches" : "No objects yet"} />
              )}
            </>
          )}
        </Await>
      </div>
      {item ? (
        <ObjectDetail key={item} store={store} name={item} version={version} />
      ) : (
        <Empty icon="objects" title="Choose an object">
          Or drop files anywhere on this page to upload them.
        </Empty>
      )}
      <DropZone store={store} />
    </div>
  );
}

export const objects: Kind = {
  view: "objects",
  title: "Objects",
  noun: "object store",
  purpose: "Files of any size",
  prefix: "OBJ_",
  columns: [["Description", ({ config }) => config.description, "grow wide muted"]],
  summary: ({ state, config }) =>
    [size(state.bytes), config.description].filter(Boolean).join(" · "),
  tabs: { Objects },
  Actions: ({ stream, name }) => !stream.config.sealed && <UploadButton store={name} />,
  config: (name) => ({
    subjects: [`$O.${name}.C.>`, `$O.${name}.M.>`],
    discard: "new",
    allow_rollup_hdrs: true,
    allow_direct: true,
  }),
};
