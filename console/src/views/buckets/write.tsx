// Put, delete and roll back. Each is a compare-and-swap on the revision that the user saw.
import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { textOf } from "../../lib/bytes";
import { useLoad } from "../../lib/load";
import { bucketKeyOf, redisKeyOf } from "../../lib/redis-key";
import { go, hrefWith } from "../../lib/route";
import { parseTime } from "../../lib/units";
import { type Bucket, removalOf, swap } from "../../server/bucket";
import { typeOf } from "../../server/elements";
import { isLease, remainingTtl, writtenTtl } from "../../server/expiry";
import type { Message } from "../../server/messages";
import { isRedisDatabase } from "../../server/redis";
import { AmountField, isNever } from "../../ui/amount";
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
  /** For a new key whose name in the bucket may differ from `name`. */
  nameToSave?: () => Promise<string>;
  /** Absent for a delete. */
  value?: () => Uint8Array;
  /** The value comes from this revision. */
  source?: Message;
  /** A collection keeps its type. */
  type?: string;
  children: ComponentChildren;
}

/** The header takes seconds, "never" or a Go duration, which has no days. */
function ttlHeader(text: string): string {
  if (isNever(text)) return "never";
  const seconds = parseTime(text) / 1e9;
  if (text.trim() && seconds < 1) throw new Error("The time to live must be 1s or more.");
  return seconds ? `${seconds}s` : "";
}

/** A key that exists keeps its expiry. One that is restored gets its time to live anew. */
function useTtl({ bucket, name, current }: Target, source?: Message) {
  const keeps = !!current && !removalOf(current) && bucket.allowsKeyTtl;
  const [text, setText] = useState(keeps || !bucket.allowsKeyTtl ? "" : writtenTtl(source));
  const atFirst = useLoad(async () => keeps && remainingTtl(bucket, name), []).data;
  const field = bucket.allowsKeyTtl && (
    <AmountField
      label="Time to live"
      initial={text}
      placeholder={keeps && !isLease(current) ? "Unchanged" : "The bucket's"}
      hint="From now, such as 30m, 7d or never."
      mayBeNever
      onChange={setText}
    />
  );
  // If the key has ended while the dialog was open, it must not come back for ever.
  const header = async () =>
    keeps && !text.trim()
      ? ((await remainingTtl(bucket, name)) ?? (atFirst || writtenTtl(current)))
      : ttlHeader(text);
  return { field, header };
}

function SwapDialog({
  bucket,
  name,
  current,
  onWritten,
  title,
  action,
  hasDraft,
  nameToSave,
  value,
  source,
  type,
  children,
}: SwapProps) {
  const [race, setRace] = useState<Race>();
  const ttl = useTtl({ bucket, name, current }, source);
  const endsLease = isLease(race ? race.theirs : current);

  async function submit() {
    const yours = value?.() ?? null;
    const key = (await nameToSave?.()) ?? name;
    const result = await swap(
      bucket,
      key,
      yours,
      (race ? race.theirs : current)?.seq ?? 0,
      yours ? await ttl.header() : "",
      type,
    );
    if ("lostTo" in result) {
      setRace({ theirs: result.lostTo, yours });
      return null;
    }
    onWritten?.();
    const folder = key.slice(0, key.lastIndexOf(".") + 1);
    go(hrefWith(current ? { at: "" } : { at: "", tab: "", filter: "", item: key, folder }));
    return yours ? `Stored as revision ${result.revision}.` : `Deleted ${name}.`;
  }

  return (
    <Dialog
      title={title}
      action={race || endsLease ? `${action} anyway` : action}
      isDangerous={!!race || endsLease || !value}
      onSubmit={submit}
    >
      {(endsLease || isLease(source)) && (
        <p class="notice warn">
          {endsLease
            ? "A client holds this key as a lease, and will lose it."
            : "That revision was a lease."}{" "}
          {value && "What you write is no lease: no client can take the key while it stays."}
        </p>
      )}
      {race ? <LostRace {...race} isNew={!current} /> : children}
      {value && ttl.field}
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

/** `last` is the newest revision with a value. */
export function PutKey({ last, ...target }: Target & { current: Message; last?: Message }) {
  const [draft, setDraft] = useState(() => draftOf(target.current.data));
  return (
    <SwapDialog
      {...target}
      title={`Edit ${target.name}`}
      action="Save"
      hasDraft
      source={last}
      type={typeOf(target.current)}
      value={() => bytesOf(draft)}
    >
      <Editor label="Value" draft={draft} onChange={setDraft} />
    </SwapDialog>
  );
}

function hintFor(name: string, isRedis: boolean): string {
  if (isRedis) return "The bucket is a Redis database, so this is the Redis key, such as user:7.";
  return /[^-/=.\w]/.test(name)
    ? "Most clients can only read keys of letters, digits and - / _ = ."
    : "Dots make folders.";
}

/** In a Redis database, the name that is typed is the Redis key. */
export function NewKey({ bucket, folder }: { bucket: Bucket; folder: string }) {
  const isRedis = useLoad(() => isRedisDatabase(bucket), []).data;
  const [typed, setTyped] = useState<string>();
  const [draft, setDraft] = useState(() => draftOf());
  const name = typed ?? (isRedis ? (textOf(redisKeyOf(folder)) ?? "") : folder);

  // Saving waits for the answer, since a guess would write another key.
  const nameToSave = async () =>
    (isRedis ?? (await isRedisDatabase(bucket))) ? bucketKeyOf(name) : name;
  return (
    <SwapDialog
      bucket={bucket}
      name={name}
      nameToSave={nameToSave}
      title="New key"
      action="Save"
      hasDraft
      value={() => bytesOf(draft)}
    >
      <Field label="Key" hint={isRedis !== undefined && hintFor(name, isRedis)}>
        <input value={name} required onInput={(event) => setTyped(event.currentTarget.value)} />
      </Field>
      <Editor label="Value" draft={draft} onChange={setDraft} />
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
      source={to}
      type={typeOf(to)}
      value={() => to.data}
    >
      <p>The value of revision {to.seq} is written as a new revision:</p>
      <Diff before={target.current.data} after={to.data} />
    </SwapDialog>
  );
}
