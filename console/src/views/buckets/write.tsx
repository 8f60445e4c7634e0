// Put, delete and roll back. Each is a compare-and-swap on the revision that the user saw.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { go, hrefWith } from "../../lib/route";
import { parseAmount, TIME } from "../../lib/units";
import { type Bucket, removalOf, swap } from "../../server/bucket";
import type { Message } from "../../server/messages";
import { Dialog } from "../../ui/dialog";
import { Diff } from "../../ui/diff";
import { bytesOf, draftOf, Editor } from "../../ui/editor";
import { Field } from "../../ui/inputs";
import { Value } from "../../ui/value";

interface Target {
  bucket: Bucket;
  name: string;
  /** Absent for a new key. */
  current?: Message;
  onWritten?: () => void;
}

interface Race {
  theirs: Message | null;
  yours: Uint8Array | null;
}

function LostRace({ theirs, yours, isNew }: Race & { isNew: boolean }) {
  return (
    <>
      <p class="notice warn" role="alert">
        {isNew ? "This key exists already." : "Somebody changed this key first."} Nothing was
        written.
      </p>
      <div class="pair">
        <div class="stack tight">
          <h3>On the server{theirs && `, revision ${theirs.seq}`}</h3>
          {theirs && !removalOf(theirs) ? (
            <Value label="On the server" data={theirs.data} />
          ) : (
            <p class="notice">The key is gone.</p>
          )}
        </div>
        <div class="stack tight">
          <h3>Yours</h3>
          {yours ? <Value label="Yours" data={yours} /> : <p class="notice">Delete the key.</p>}
        </div>
      </div>
    </>
  );
}

interface SwapProps extends Target {
  title: string;
  action: string;
  hasDraft?: boolean;
  /** Absent for a delete. */
  value?: () => Uint8Array;
  ttl?: string;
  children: ComponentChildren;
}

/** The header takes seconds, "never" or a Go duration, which has no days. */
function ttlHeader(text = ""): string {
  return /^(\d*|never)$/.test(text) ? text : `${Number(parseAmount(text, TIME)) / 1e9}s`;
}

function SwapDialog({
  bucket,
  name,
  current,
  onWritten,
  title,
  action,
  hasDraft,
  value,
  ttl,
  children,
}: SwapProps) {
  const [race, setRace] = useState<Race>();

  async function submit() {
    const yours = value?.() ?? null;
    const result = await swap(
      bucket,
      name,
      yours,
      (race ? race.theirs : current)?.seq ?? 0,
      ttlHeader(ttl),
    );
    if ("lostTo" in result) {
      setRace({ theirs: result.lostTo, yours });
      return null;
    }
    onWritten?.();
    const folder = name.slice(0, name.lastIndexOf(".") + 1);
    go(hrefWith(current ? { at: "" } : { at: "", tab: "", filter: "", item: name, folder }));
    return yours ? `Stored as revision ${result.revision}.` : `Deleted ${name}.`;
  }

  return (
    <Dialog
      title={title}
      action={race ? `${action} anyway` : action}
      isDangerous={!!race || !value}
      onSubmit={submit}
    >
      {race ? <LostRace {...race} isNew={!current} /> : children}
      {race && hasDraft && (
        <p>
          <button type="button" onClick={() => setRace(undefined)}>
            Back to my draft
          </button>
        </p>
      )}
    </Dialog>
  );
}

export function PutKey(target: Target) {
  const [name, setName] = useState(target.name);
  const [draft, setDraft] = useState(() => draftOf(target.current?.data));
  const [ttl, setTtl] = useState(() => {
    const { bucket, current } = target;
    const isKept = bucket.allowsKeyTtl && current && !removalOf(current);
    return (isKept && Object.fromEntries(current.headers)["Nats-TTL"]) || "";
  });
  const hint = /[^-/=.\w]/.test(name)
    ? "Most clients can only read keys of letters, digits and - / _ = ."
    : "Dots make folders.";
  return (
    <SwapDialog
      {...target}
      name={name}
      title={target.current ? `Edit ${name}` : "New key"}
      action="Save"
      hasDraft
      ttl={ttl.trim()}
      value={() => bytesOf(draft)}
    >
      {!target.current && (
        <Field label="Key" hint={hint}>
          <input value={name} required onInput={(event) => setName(event.currentTarget.value)} />
        </Field>
      )}
      <Editor label="Value" draft={draft} onChange={setDraft} />
      {target.bucket.allowsKeyTtl && (
        <Field
          label="Time to live"
          hint="From now: 30m, 7d or never. If empty, the bucket's applies."
        >
          <input value={ttl} onInput={(event) => setTtl(event.currentTarget.value)} />
        </Field>
      )}
    </SwapDialog>
  );
}

export function DeleteKey(target: Target) {
  return (
    <SwapDialog {...target} title={`Delete ${target.name}?`} action="Delete">
      <p>
        A delete takes one place in the key's history. With a history of 1, the value is gone for
        good.
      </p>
    </SwapDialog>
  );
}

export function RollBack({ to, ...target }: Target & { current: Message; to: Message }) {
  return (
    <SwapDialog
      {...target}
      title={`Roll back ${target.name}?`}
      action="Roll back"
      value={() => to.data}
    >
      <p>The value of revision {to.seq} is written as a new revision:</p>
      <Diff before={target.current.data} after={to.data} />
    </SwapDialog>
  );
}
