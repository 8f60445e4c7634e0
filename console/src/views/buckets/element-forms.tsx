// Add, edit and delete one element of a Redis collection.
import { useState } from "preact/hooks";
import { excerpt, fromBase64 } from "../../lib/bytes";
import {
  addElement,
  type Collection,
  deleteElement,
  editElement,
  type Seen,
} from "../../server/element-changes";
import type { Kind } from "../../server/elements";
import { Dialog } from "../../ui/dialog";
import { bytesOf, type Draft, draftOf, Editor } from "../../ui/editor";
import { Field } from "../../ui/inputs";

/** The names of an element's texts. Those of a stream's entry repeat. */
export const TEXTS: Record<Kind, string[]> = {
  list: ["Element"],
  set: ["Member"],
  hash: ["Field", "Value"],
  zset: ["Member", "Score"],
  stream: ["Field", "Value"],
};

/** A list has equal elements, so the position names one. */
export function labelOf(kind: Kind, { element, cursor = "0", row }: Seen): string {
  if (kind === "list") return `element ${Number(cursor) + row}`;
  return element.id ?? excerpt(fromBase64(element.texts[0]));
}

function Text(props: { label: string; draft: Draft; onChange: (draft: Draft) => void }) {
  const { label, draft, onChange } = props;
  if (!/^(Field|Score)/.test(label)) return <Editor {...props} rows={4} />;
  return (
    <Field label={label}>
      <input
        value={draft.text}
        required
        onInput={(event) => onChange({ ...draft, text: event.currentTarget.value })}
      />
    </Field>
  );
}

export function AddElement(collection: Collection) {
  const names = TEXTS[collection.kind];
  const blank = names.map(() => draftOf());
  const [drafts, setDrafts] = useState(blank);
  const submit = () => addElement(collection, drafts.map(bytesOf)).then(() => "Added the element.");
  return (
    <Dialog title={`Add to ${collection.name}`} action="Add" onSubmit={submit}>
      {drafts.map((draft, i) => (
        <Text
          label={i < names.length ? names[i]! : `${names[i % 2]} ${Math.floor(i / 2) + 1}`}
          draft={draft}
          onChange={(next) => setDrafts(drafts.with(i, next))}
        />
      ))}
      {collection.kind === "list" && <p class="muted">It goes to the end, as with RPUSH.</p>}
      {collection.kind === "stream" && (
        <div class="row">
          <button type="button" onClick={() => setDrafts([...drafts, ...blank])}>
            Another field
          </button>
          {drafts.length > names.length && (
            <button type="button" onClick={() => setDrafts(drafts.slice(0, -names.length))}>
              Remove the last field
            </button>
          )}
        </div>
      )}
    </Dialog>
  );
}

export function EditElement({ seen, ...collection }: Collection & { seen: Seen }) {
  const [draft, setDraft] = useState(() => draftOf(fromBase64(seen.element.texts.at(-1))));
  const submit = () =>
    editElement(collection, seen, bytesOf(draft)).then(() => "Changed the element.");
  return (
    <Dialog title={`Edit ${labelOf(collection.kind, seen)}`} action="Save" onSubmit={submit}>
      <Text label={TEXTS[collection.kind].at(-1)!} draft={draft} onChange={setDraft} />
    </Dialog>
  );
}

export function DeleteElement({ seen, ...collection }: Collection & { seen: Seen }) {
  const { kind, name } = collection;
  const submit = () => deleteElement(collection, seen).then(() => "Deleted the element.");
  return (
    <Dialog title={`Delete ${labelOf(kind, seen)}?`} action="Delete" isDangerous onSubmit={submit}>
      {kind === "list" && <p class="mono">{excerpt(fromBase64(seen.element.texts[0]))}</p>}
      <p>
        The other elements of {name} stay.
        {kind !== "stream" && " If this is its last element, the key is deleted too."}
      </p>
    </Dialog>
  );
}
