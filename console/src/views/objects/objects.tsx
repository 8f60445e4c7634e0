// Object stores as a kind of stream, and the list of a store's objects.
import { useState } from "preact/hooks";
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { amend, hrefWith } from "../../lib/route";
import { type Entry, listObjects } from "../../server/object-list";
import { deleteListed } from "../../server/objects";
import { auditedSince } from "../../server/streams";
import { endpointOf, s3Name, s3Port } from "../../server/s3";
import type { Target } from "../../ui/deletion";
import { Icon } from "../../ui/icon";
import { Input, Segments } from "../../ui/inputs";
import { Time } from "../../ui/parts";
import { Path } from "../../ui/path";
import { Await, Empty } from "../../ui/states";
import { PagedTable } from "../../ui/table";
import type { Kind, TabProps } from "../kind";
import { DESCRIPTION, MAX_AGE, STORAGE } from "../stream-settings";
import { NewFolderButton } from "./new-folder";
import { ObjectDetail } from "./object";
import { OpenUploads } from "./open-uploads";
import { S3Access } from "./s3-access";
import { DropZone, UploadButton } from "./upload";

const OBJECTS_AT_ONCE = 5000;
const SHOWN = ["Current", "Deleted"] as const;

const { compare } = new Intl.Collator("en", { numeric: true });
const foldersFirst = (a: Entry, b: Entry) =>
  Number(!!a.seq) - Number(!!b.seq) || compare(a.key, b.key);

function targetOf(store: string, { key, seq }: Entry): Target {
  const expand = async () =>
    (await listObjects(store, { prefix: key })).entries.map((entry) => targetOf(store, entry));
  return seq ? { name: key, remove: () => deleteListed(store, key, seq) } : { name: key, expand };
}

function Objects({ stream, name: store, at: { folder = "", filter = "", item } }: TabProps) {
  const [limit, setLimit] = useState(OBJECTS_AT_ONCE);
  const [shown, setShown] = useState<(typeof SHOWN)[number]>("Current");
  const deleted = shown === "Deleted";
  const versioning = stream.config.metadata?.["_holdwater.s3.versioning"];
  const version = `${stream.state.last_seq} ${stream.state.messages}`;
  const part = filter.startsWith(folder) ? filter.slice(folder.length) : filter;
  const query = { prefix: folder, folders: !filter && !deleted, deleted };
  // A search may look at many objects, so it is not repeated for each change.
  const loaded = useLoad(() => listObjects(store, query, limit, part), [query, limit, part], {
    version: filter || version,
  });
  // An empty object with the name of the open folder only marks that folder.
  const rows = (loaded.data?.entries ?? [])
    .filter(({ key, size, link }) => key !== folder || size || link)
    .sort(foldersFirst);
  const folders = rows.filter(({ seq }) => !seq).length;
  const total = `${folders ? `${plural(folders, "folder")}, ` : ""}${plural(rows.length - folders, "object")}`;
  return (
    <div class="split">
      <div class="card">
        <header class="row tools">
          <Path root={store} folder={folder} separator="/" />
          <Input label="Filter objects" value={filter} onChange={(filter) => amend({ filter })} />
          {versioning && (
            <Segments label="Show" options={SHOWN} value={shown} onChange={setShown} />
          )}
          {loaded.data && <span class="muted">{total}</span>}
        </header>
        <Await of={loaded}>
          {({ scanned, hasMore }) => (
            <>
              {hasMore && (
                <div class="notice">
                  <p>This covers only the first {count(scanned)} names in this folder.</p>
                  <button onClick={() => setLimit(4 * limit)}>Load more</button>
                </div>
              )}
              {rows.length ? (
                <PagedTable
                  key={JSON.stringify([folder, filter])}
                  label="Objects"
                  rows={rows}
                  id={({ key }) => key}
                  link={({ key, seq }) => hrefWith(seq ? { item: key } : { folder: key })}
                  isChosen={({ key }) => key === item}
                  deletion={
                    !deleted &&
                    !stream.config.sealed && {
                      noun: "object",
                      nameOf: ({ key }) => key,
                      targetsOf: (entry) => [targetOf(store, entry)],
                    }
                  }
                  columns={[
                    [
                      "Name",
                      ({ key, seq, link }) => (
                        <>
                          <Icon name={link ? "link" : seq ? "file" : "folder"} />
                          {key.slice(folder.length) || key}
                        </>
                      ),
                      "grow wrap",
                      ({ key }) => key,
                    ],
                    [
                      "Size",
                      (row) => (row.link ? "link" : row.seq && size(row.size ?? 0)),
                      "number",
                      (row) => row.size ?? -1,
                    ],
                    [
                      "Written",
                      ({ time }) => time && <Time of={time} />,
                      "wider muted",
                      ({ time }) => (time ? Date.parse(time) : 0),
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
