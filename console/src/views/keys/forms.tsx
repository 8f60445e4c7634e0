// The forms that create, change, rotate and revoke a stored key.
import { parseTime } from "../../lib/units";
import {
  createKey,
  GRANT_KINDS,
  type GrantKind,
  type Grants,
  grantsOf,
  type Outcome,
  revokeKey,
  rotateKey,
  type StoredKey,
  updateKey,
} from "../../server/stored-keys";
import { AmountField, isNever } from "../../ui/amount";
import { Dialog, type Fields } from "../../ui/dialog";
import { Field } from "../../ui/inputs";

type Reporting = { onDone: (outcome: Outcome) => void };
export type OfKey = Reporting & { of: StoredKey };

const FIELDS: Record<GrantKind, [label: string, example: string]> = {
  kv: ["Key-value buckets", "flags:r sessions:rw"],
  bucket: ["Object buckets", "photos:rw logs:r"],
  stream: ["Streams", "ORDERS:rw"],
  pub: ["Publish to", "orders.>"],
  sub: ["Subscribe to", "events.>"],
  redis: ["Redis databases", "cache jobs, which become 0 and 1"],
};

/** People separate with commas, and copy quotes from a shell. But a subject may hold both. */
function wordsOf(text: string, kind: GrantKind): string[] {
  const separator = ["kv", "bucket", "redis"].includes(kind) ? /[\s,]+/ : /,?(?:\s+|$)/;
  return text
    .split(separator)
    .filter(Boolean)
    .map((word) => word.replace(/^(['"])(.+)\1$/, "$2"));
}

/** A field that the user has left alone keeps its grants exactly. */
function readGrants(fields: Fields, key?: StoredKey): Grants {
  const read = (kind: GrantKind) => {
    const [text, old] = [fields[kind] ?? "", key ? grantsOf(key, kind) : []];
    return [kind, text === old.join(" ") ? old : wordsOf(text, kind)];
  };
  return Object.fromEntries(GRANT_KINDS.map(read));
}

function readLife(text = ""): number {
  const ttl = parseTime(text);
  if (text && !ttl) throw new Error("The time must be longer than 0, or empty.");
  return ttl;
}

function GrantFields({ of }: { of?: StoredKey }) {
  return (
    <>
      <p class="muted">
        Each bucket and stream needs an access: <b>r</b> reads, <b>w</b> writes, <b>rw</b> does
        both, and <b>rwo</b> also configures and deletes it. In an object bucket, <b>a</b> and{" "}
        <b>ra</b> add versions and destroy none. A publish to a stream needs its subject too.
      </p>
      <div class="settings">
        {GRANT_KINDS.map((kind) => (
          <Field label={FIELDS[kind][0]} hint={`Such as ${FIELDS[kind][1]}`}>
            <input name={kind} defaultValue={of && grantsOf(of, kind).join(" ")} />
          </Field>
        ))}
        <AmountField
          label="Expires after"
          name="expires"
          hint={of ? "Such as 12h, 30d or never" : "Such as 12h or 30d"}
          placeholder={of ? "Unchanged" : "Never"}
          mayBeNever={!!of}
        />
      </div>
    </>
  );
}

export function Create({ onDone }: Reporting) {
  async function submit(fields: Fields) {
    const [name, account] = [fields.name?.trim() ?? "", fields.account?.trim() ?? ""];
    onDone(await createKey(name, account, readGrants(fields), readLife(fields.expires)));
    return `Created ${name}.`;
  }
  return (
    <Dialog title="New key" action="Create" onSubmit={submit}>
      <div class="settings">
        <Field label="Name">
          <input name="name" required />
        </Field>
        <Field label="Account" hint="If several have JetStream">
          <input name="account" />
        </Field>
      </div>
      <GrantFields />
    </Dialog>
  );
}

export function Edit({ of, onDone }: OfKey) {
  async function submit(fields: Fields) {
    const life = isNever(fields.expires) ? "never" : readLife(fields.expires);
    const outcome = await updateKey(of, readGrants(fields, of), life);
    if (!outcome) return "Nothing was changed.";
    onDone(outcome);
    return `Saved ${of.name}.`;
  }
  return (
    <Dialog title={`Edit ${of.name}`} action="Save" onSubmit={submit}>
      <p>
        Only the fields that you change are saved. They also apply to the key's open connections.
      </p>
      <GrantFields of={of} />
    </Dialog>
  );
}

export function Rotate({ of, onDone }: OfKey) {
  async function submit({ keep = "" }: Fields) {
    if (!keep.trim()) throw new Error("Enter a time, or 0.");
    onDone(await rotateKey(of, parseTime(keep)));
    return `Rotated ${of.name}.`;
  }
  return (
    <Dialog title={`Give ${of.name} a new secret?`} action="Rotate" onSubmit={submit}>
      <AmountField
        label="Keep the old secret for"
        hint="Then its connections close. 0 ends all old secrets at once."
        name="keep"
        initial="1h"
        required
      />
    </Dialog>
  );
}

export function Revoke({ of, onDone }: OfKey) {
  async function submit() {
    onDone(await revokeKey(of));
    return `Revoked ${of.name}.`;
  }
  return (
    <Dialog title={`Revoke ${of.name}?`} action="Revoke" isDangerous onSubmit={submit}>
      <p>The key, its connections and its presigned links stop working. This cannot be undone.</p>
    </Dialog>
  );
}
