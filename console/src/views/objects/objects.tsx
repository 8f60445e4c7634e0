// Object stores as a kind of stream, and the list of a store's objects.
import { useState } from "preact/hooks";
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { amend, hrefWith } from "../../lib/route";
import { deleteObject, listObjects } from "../../server/objects";
import { auditedSince } from "../../server/streams";
import { endpointOf, s3Name, s3Port } from "../../server/s3";
import { Icon } from "../../ui/icon";
import { Input, Segments } from "../../ui/inputs";
import { Time } from "../../ui/parts";
import { Path } from "../../ui/path";
import { Await, Empty } from "../../ui/states";
import { PagedTable } from "../../ui/table";
import type { Kind, TabProps } from "../kind";
import { DESCRIPTION, MAX_AGE, STORAGE } from "../stream-settings";
import { entriesOf } from "./folders";
import { NewFolderButton } from "./new-folder";
import { ObjectDetail } from "./object";
import { OpenUploads } from "./open-uploads";
import { S3Access } from "./s3-access";
import { DropZone, UploadButton } from "./upload";

const OBJECTS_AT_ONCE = 5000;
const SHOWN = ["Current", "Deleted"] as const;

function Objects({ stream, name: store, at: { folder = "", filter = "", item } }: TabProps) {
  const [limit, setLimit] = useState(OBJECTS_AT_ONCE);
  const [shown, setShown] = useState<(typeof SHOWN)[number]>("Current");
  const deleted = shown === "Deleted";
  const versioning = stream.config.metadata?.["_holdwater.s3.versioning"];
  const version = `${stream.state.last_seq} ${stream.state.messages}`;
  const loaded = useLoad(() => listObjects(store, limit, deleted), [limit, deleted], { version });
  const rows = entriesOf(loaded.data?.objects ?? [], folder, filter);
  const total = rows.reduce((sum, { objects }) => sum + objects.length, 0);
  return (
    <div class="split">
      <div class="card">
        <header class="row tools">
          <Path root={store} folder={folder} separator="/" />
          <Input label="Filter objects" value={filter} onChange={(filter) => amend({ filter })} />
          {versioning && (
            <Segments label="Show" options={SHOWN} value={shown} onChange={setShown} />
          )}
          {loaded.data && <span class="muted">{plural(total, "object")}</span>}
        </header>
        <Await of={loaded}>
          {({ objects, hasMore, unreadable }) => (
            <>
              {unreadable > 0 && (
                <p class="notice warn">{plural(unreadable, "description")} cannot be read.</p>
              )}
              {hasMore && (
                <div class="notice">
                  <p>
                    The list, its folders and its filter cover {count(objects.length)} objects so
                    far.
                  </p>
                  <button onClick={() => setLimit(4 * limit)}>Load more</button>
                </div>
              )}
              {rows.length ? (
                <PagedTable
                  key={JSON.stringify([folder, filter])}
                  label="Objects"
                  rows={rows}
                  id={({ name }) => name}
                  link={({ name, type }) =>
                    hrefWith(type === "folder" ? { folder: name } : { item: name })
                  }
                  isChosen={({ name }) => name === item}
                  deletion={
                    !deleted &&
                    !stream.config.sealed && {
                      noun: "object",
                      nameOf: ({ name }) => name,
                      targetsOf: ({ objects }) =>
                        objects.map((object) => ({
                          name: object.name,
                          remove: () => deleteObject(object),
                        })),
                    }
                  }
                  columns={[
                    [
                      "Name",
                      ({ name, type }) => (
                        <>
                          <Icon name={type} />
                          {name.slice(folder.length) || name}
                        </>
                      ),
                      "grow wrap",
                      ({ name }) => name,
                    ],
                    [
                      "Size",
                      (row) => (row.type === "link" ? "link" : size(row.size)),
                      "number",
                      (row) => row.size,
                    ],
                    [
                      "Written",
                      ({ mtime }) => <Time of={mtime} />,
                      "wider muted",
                      ({ mtime }) => Date.parse(mtime),
                    ],
                  ]}
                />
              ) : (
                <Empty title={filter || deleted ? "No object matches" : "No objects yet"}>
                  Drop files anywhere on this page to upload them.
                </Empty>
              )}
            </>
          )}
        </Await>
      </div>
      {item && (
        <ObjectDetail
          key={item}
          store={store}
          name={item}
          version={version}
          versioning={versioning}
          auditedSince={auditedSince(stream.config)}
        />
      )}
      <DropZone store={store} folder={folder} />
    </div>
  );
}

function s3Address(store: string) {
  const s3 = s3Port();
  return s3 && `S3: ${endpointOf(s3)}/${s3Name(store)}`;
}

export const objects: Kind = {
  view: "objects",
  title: "Objects",
  noun: "object store",
  purpose: "Files of any size",
  prefix: "OBJ_",
  alias: (name) => (s3Port() && s3Name(name) !== name ? s3Name(name) : undefined),
  columns: [["Description", ({ config }) => config.description, "grow wide muted"]],
  summary: ({ state, config }) =>
    [size(state.bytes), config.description, s3Address(config.name.slice("OBJ_".length))]
      .filter(Boolean)
      .join(" · "),
  tabs: { Objects, "Open uploads": OpenUploads, "S3 access": S3Access },
  Actions: ({ stream, name, at }) =>
    !stream.config.sealed && (
      <>
        <NewFolderButton store={name} folder={at.folder ?? ""} />
        <UploadButton store={name} folder={at.folder ?? ""} />
      </>
    ),
  settings: [DESCRIPTION, MAX_AGE, ...STORAGE],
  subjects: (name) => [`$O.${name}.C.>`, `$O.${name}.M.>`],
  defaults: {
    discard: "new",
    allow_rollup_hdrs: true,
    allow_direct: true,
  },
};
