// An empty folder is an empty object whose name ends with a slash, as in S3 tools.
import { go, href } from "../../lib/route";
import { getObject, writeObject } from "../../server/objects";
import { Dialog, type Fields, show } from "../../ui/dialog";
import { Field } from "../../ui/inputs";

type Place = { store: string; folder: string };

function NewFolder({ store, folder }: Place) {
  async function submit({ name = "" }: Fields) {
    const parts = name.trim().replace(/\/$/, "").split("/");
    if (parts.some((part) => ["", ".", ".."].includes(part)))
      throw new Error('A folder needs a name other than "." and "..".');
    const path = `${folder}${parts.join("/")}/`;
    const old = await getObject(store, path);
    if (old && !old.deleted) throw new Error(`${path} exists already.`);
    const transfer = { signal: new AbortController().signal, onProgress() {} };
    await writeObject(store, new File([], path), old, transfer);
    go(href({ view: "objects", name: store, folder: path }));
    return `Created ${path}.`;
  }
  return (
    <Dialog title="New folder" action="Create" onSubmit={submit}>
      <Field label="Name">
        <input name="name" autocomplete="off" required />
      </Field>
    </Dialog>
  );
}

export function NewFolderButton(place: Place) {
  return <button onClick={() => show(<NewFolder {...place} />)}>New folder</button>;
}
