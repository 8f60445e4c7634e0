// Lists, creates and revokes stored S3 keys.
import { useState } from "preact/hooks";
import { useCell } from "../lib/cell";
import { useLoad } from "../lib/load";
import { parseAmount, TIME } from "../lib/units";
import {
  createS3Key,
  listS3Keys,
  type NewS3Key,
  type Revocation,
  revokeS3Key,
  type S3Key,
} from "../server/s3-keys";
import { session } from "../server/session";
import { Dialog, type Fields, show } from "../ui/dialog";
import { Field } from "../ui/inputs";
import { Badge, Card, Facts, Heading, Time } from "../ui/parts";
import { Await, Empty } from "../ui/states";
import { type Column, PagedTable, textColumn } from "../ui/table";
import { ReadOnlyNotice } from "./access";

const REFRESH_MS = 5000;

function parseBuckets(text: string): S3Key["buckets"] {
  const buckets = new Map<string, string>();
  for (const grant of text.match(/[^\s,]+/g) ?? []) {
    const [name = "", ...access] = grant.split(":");
    if (buckets.has(name)) throw new Error(`"${name}" is named twice.`);
    buckets.set(name, access.join(":"));
  }
  return Object.fromEntries(buckets);
}

function Create({ onCreated }: { onCreated: (key: NewS3Key) => void }) {
  async function submit({ name = "", buckets = "", account = "", expires = "" }: Fields) {
    const ttl = Number(parseAmount(expires, TIME));
    if (expires && !ttl) throw new Error("Leave the time empty for a key that never expires.");
    onCreated(await createS3Key({ name, account, buckets: parseBuckets(buckets), ttl }));
    return `Created ${name}.`;
  }
  return (
    <Dialog title="New S3 key" action="Create" onSubmit={submit}>
      <Field label="Name">
        <input name="name" required />
      </Field>
      <Field
        label="Buckets"
        hint="Each with r, w, rw, or rwo to configure and delete it too. With a for w, it only adds versions."
      >
        <input name="buckets" required placeholder="photos:rw logs:r" />
      </Field>
      <Field label="Account" hint="Needed if several accounts have JetStream.">
        <input name="account" />
      </Field>
      <Field label="Expires after" hint="Such as 12h or 30d.">
        <input name="expires" placeholder="Never" />
      </Field>
    </Dialog>
  );
}

function Revoke({ of, onRevoked }: { of: S3Key; onRevoked: (result: Revocation) => void }) {
  async function submit() {
    onRevoked(await revokeS3Key(of));
    return `Revoked ${of.name}.`;
  }
  return (
    <Dialog title={`Revoke ${of.name}?`} action="Revoke" isDangerous onSubmit={submit}>
      <p>The key, its connections and its presigned links stop working. This cannot be undone.</p>
    </Dialog>
  );
}

function expiryOf({ expires, expired }: S3Key) {
  if (expired) return <Badge tone="warn">expired</Badge>;
  return expires ? <Time of={expires} /> : "never";
}

const grantsOf = (key: S3Key) =>
  [
    ...Object.entries(key.buckets).map((grant) => grant.join(":")),
    ...(["kv", "stream", "pub", "sub"] as const).flatMap((kind) =>
      (key[kind] ?? []).map((grant) => `--${kind} ${grant}`),
    ),
  ].join(" ");

const COLUMNS: Column<S3Key>[] = [
  textColumn("Name", (key) => key.name, "grow wrap"),
  textColumn("Access key", (key) => key.access_key, "wider muted"),
  textColumn("Account", (key) => key.account, "wider"),
  textColumn("Grants", grantsOf, "grow wrap"),
  ["Expires", expiryOf, "wider muted", (key) => key.expires ?? "never"],
];

function KeyList() {
  const list = useLoad(listS3Keys, [], { everyMs: REFRESH_MS });
  const [created, setCreated] = useState<NewS3Key>();
  const [revocation, setRevocation] = useState<Revocation>();
  const create = (
    <button class="primary" onClick={() => show(<Create onCreated={setCreated} />)}>
      New key
    </button>
  );
  const revoke = (key: S3Key) => (
    <button
      aria-label={`Revoke ${key.name}`}
      onClick={() => show(<Revoke of={key} onRevoked={setRevocation} />)}
    >
      Revoke
    </button>
  );
  return (
    <>
      <Heading title="S3 keys" actions={list.data && create}>
        Each key reaches only what it is granted, through any server
      </Heading>
      {list.data?.warnings.map((text) => (
        <p class="notice warn">{text}</p>
      ))}
      {revocation?.unconfirmed.map((server) => (
        <p class="notice warn" role="alert">
          Server {server} has not confirmed the revocation. If it is running, it{" "}
          {revocation.enforced === false ? "still accepts the key" : "refuses all stored keys"}{" "}
          until it has caught up.
        </p>
      ))}
      {created && (
        <Card
          title={`Copy the secret of ${created.name}: it is shown only now`}
          actions={<button onClick={() => setCreated(undefined)}>Done</button>}
        >
          <Facts
            of={[
              ["Access key", <code>{created.access_key}</code>],
              ["Secret key", <code>{created.secret}</code>],
            ]}
          />
        </Card>
      )}
      <Await of={list}>
        {({ keys }) =>
          keys.length ? (
            <div class="card">
              <PagedTable
                label="S3 keys"
                rows={keys}
                id={(key) => key.access_key}
                columns={[...COLUMNS, ["Action", revoke]]}
              />
            </div>
          ) : (
            <Empty icon="s3keys" title="No stored keys" />
          )
        }
      </Await>
    </>
  );
}

export function S3Keys() {
  if (useCell(session).state === "open") return <KeyList />;
  return (
    <>
      <Heading title="S3 keys" />
      <ReadOnlyNotice />
    </>
  );
}
