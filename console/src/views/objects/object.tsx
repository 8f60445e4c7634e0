// One object: its description, a preview, download and delete.
import { plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { go, href, hrefWith } from "../../lib/route";
import { deleteObject, getObject, readObject, type StoredObject } from "../../server/objects";
import { etagOf, s3Port } from "../../server/s3";
import { ObjectAuthor } from "../../ui/author";
import { Dialog, show } from "../../ui/dialog";
import { Detail, Facts, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { Preview } from "./preview";
import { Share } from "./share";
import { queueTransfer } from "./transfers";
import { Versions } from "./versions";

const URL_LIFE_MS = 60_000;

/** `content`: the object itself, or the one that it links to. */
async function resolve(store: string, name: string) {
  const object = await getObject(store, name);
  if (!object || object.deleted) return null;
  const link = object.options?.link;
  const target = link
    ? link.name
      ? await getObject(link.bucket, link.name).catch(() => null)
      : null
    : object;
  return { object, link, content: target?.deleted ? null : target };
}

function download(name: string, content: StoredObject): void {
  queueTransfer("Download", name, content.size, async (transfer) => {
    const url = URL.createObjectURL(await readObject(content, transfer));
    Object.assign(document.createElement("a"), {
      href: url,
      download: name.split("/").at(-1),
    }).click();
    setTimeout(() => URL.revokeObjectURL(url), URL_LIFE_MS);
  });
}

function Delete({ object, versioning }: { object: StoredObject; versioning?: string }) {
  async function submit() {
    await deleteObject(object);
    go(hrefWith({ item: "" }));
    return `Deleted ${object.name}.`;
  }
  return (
    <Dialog title={`Delete ${object.name}?`} action="Delete" isDangerous onSubmit={submit}>
      <p>{versioning === "Enabled" ? "Its versions stay." : "This cannot be undone."}</p>
    </Dialog>
  );
}

export function ObjectDetail({
  store,
  name,
  version,
  versioning,
  auditedSince,
}: {
  store: string;
  name: string;
  version: string;
  versioning?: string;
  auditedSince?: number;
}) {
  const loaded = useLoad(() => resolve(store, name), [], { version });
  const { object, link, content } = loaded.data ?? {};
  const metadata = [
    ...Object.entries(object?.metadata ?? {}),
    ...Object.entries(object?.headers ?? {}),
  ];
  const tags = Object.entries(content?.hw_s3?.tags ?? {});
  const etag = content && etagOf(content);
  const s3 = s3Port();
  return (
    <Detail
      title={name}
      actions={
        <>
          {content && <button onClick={() => download(name, content)}>Download</button>}
          {content && s3 && (
            <button onClick={() => show(<Share s3={s3} store={store} name={name} />)}>Share</button>
          )}
          {object && (
            <button
              class="danger"
              onClick={() => show(<Delete object={object} versioning={versioning} />)}
            >
              Delete
            </button>
          )}
        </>
      }
    >
      <Await of={loaded}>
        {() =>
          object ? (
            <>
              {content && content.size > 0 && <Preview object={content} />}
              {link?.name && !content && (
                <p class="notice warn">The link's target is gone, or you may not read it.</p>
              )}
              <Facts
                of={[
                  [
                    "Links to",
                    link && (
                      <a href={href({ view: "objects", name: link.bucket, item: link.name })}>
                        {link.bucket} / {link.name}
                      </a>
                    ),
                  ],
                  ["Description", object.description || null],
                  [
                    "Size",
                    content && `${size(content.size)} in ${plural(content.chunks, "chunk")}`,
                  ],
                  ["Written", <Time of={object.mtime} />],
                  [
                    "Author",
                    auditedSince === undefined ? null : (
                      <ObjectAuthor of={object} since={auditedSince} />
                    ),
                  ],
                  ["Digest", content && <span class="mono">{content.digest}</span>],
                  ["ETag", etag && <span class="mono">{etag}</span>],
                ]}
              />
              {tags.length > 0 && (
                <>
                  <h3>Tags</h3>
                  <Facts of={tags.map(([name, value]) => [name, String(value)])} />
                </>
              )}
              {metadata.length > 0 && (
                <>
                  <h3>Metadata</h3>
                  <Facts of={metadata.map(([name, value]) => [name, String(value)])} />
                </>
              )}
            </>
          ) : (
            <Empty title="There is no such object" />
          )
        }
      </Await>
      {versioning && (
        <Versions store={store} name={name} version={version} auditedSince={auditedSince} />
      )}
    </Detail>
  );
}
