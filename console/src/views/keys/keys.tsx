// The stored keys, and what the server has answered to the last change of one.
import { useRef, useState } from "preact/hooks";
import { useCell } from "../../lib/cell";
import { useLoad } from "../../lib/load";
import { session } from "../../server/session";
import {
  GRANT_KINDS,
  grantsOf,
  listKeys,
  type Outcome,
  type StoredKey,
} from "../../server/stored-keys";
import { show } from "../../ui/dialog";
import { Badge, Card, Facts, Heading, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { type Column, PagedTable, textColumn } from "../../ui/table";
import { ReadOnlyNotice } from "../access";
import { Create, Edit, Revoke, Rotate } from "./forms";

const REFRESH_MS = 5000;

function expiryOf({ expires, expired }: StoredKey) {
  if (expired) return <Badge tone="warn">expired</Badge>;
  return expires ? <Time of={expires} /> : "never";
}

const flagsOf = (key: StoredKey) =>
  GRANT_KINDS.flatMap((kind) => grantsOf(key, kind).map((grant) => `--${kind} ${grant}`));

function rightsOf(key: StoredKey) {
  return (
    <>
      {flagsOf(key).map((flag) => (
        <p>{flag}</p>
      ))}
      {!key.login && <Badge>only S3</Badge>}
    </>
  );
}

function nameOf({ name, access_key }: StoredKey) {
  return (
    <>
      <b>{name}</b>
      <div class="wide mono muted">{access_key}</div>
    </>
  );
}

const COLUMNS: Column<StoredKey>[] = [
  ["Name", nameOf, "", (key) => key.name],
  textColumn("Account", (key) => key.account, "wider"),
  ["Grants", rightsOf, "grow wrap", (key) => flagsOf(key).join()],
  ["Expires", expiryOf, "wider muted", (key) => key.expires ?? "never"],
];

function Secret({ of, onDone }: { of: NonNullable<Outcome["key"]>; onDone: () => void }) {
  return (
    <Card
      title={`Copy the secret of ${of.name}: it is shown only now`}
      actions={<button onClick={onDone}>Done</button>}
    >
      <Facts
        of={[
          ["Id", <code>{of.access_key}</code>],
          ["Secret", <code>{of.secret}</code>],
          ["Old secret ends", of.old_secret_expires && <Time of={of.old_secret_expires} />],
        ]}
      />
      <p class="muted">
        {of.login
          ? "They are the user and password of a client, and the access key and secret key for S3."
          : "They work only for S3, as the cluster is below level 11 or the key's name is taken."}
      </p>
    </Card>
  );
}

function KeyList() {
  const list = useLoad(listKeys, [], { everyMs: REFRESH_MS });
  const [outcome, setOutcome] = useState<Outcome>({});
  // A later change must not take a secret from the page before it is copied.
  const onDone = (next: Outcome) => setOutcome(({ key }) => ({ key, ...next }));
  // A new key is missing from the list at first. One that leaves the list has been revoked.
  const lastListed = useRef<string | undefined>(undefined);
  const id = outcome.key?.access_key;
  const isListed = list.data?.keys.some((key) => key.access_key === id);
  if (isListed) lastListed.current = id;
  const warnings = new Set([...(list.data?.warnings ?? []), ...(outcome.warnings ?? [])]);
  const create = (
    <button class="primary" onClick={() => show(<Create onDone={onDone} />)}>
      New key
    </button>
  );
  const actions = (key: StoredKey) => (
    <div class="row actions">
      {Object.entries({ Edit, Rotate, Revoke }).map(([verb, Form]) => (
        <button
          aria-label={`${verb} ${key.name}`}
          onClick={() => show(<Form of={key} onDone={onDone} />)}
        >
          {verb}
        </button>
      ))}
    </div>
  );
  return (
    <>
      <Heading title="Keys" actions={list.data && create}>
        A login for each application, which reaches only what it is granted
      </Heading>
      {[...warnings].map((text) => (
        <p class="notice warn">{text}</p>
      ))}
      {outcome.unconfirmed?.map((server) => (
        <p class="notice warn" role="alert">
          Server {server} has not confirmed the change. If it is running, it{" "}
          {outcome.enforced === false
            ? "may still accept the key as it was"
            : "refuses all stored keys"}{" "}
          until it has caught up.
        </p>
      ))}
      {outcome.key && (isListed || lastListed.current !== id) && (
        <Secret of={outcome.key} onDone={() => setOutcome({ ...outcome, key: undefined })} />
      )}
      <Await of={list}>
        {({ keys }) =>
          keys.length ? (
            <div class="card">
              <PagedTable
                label="Keys"
                rows={keys}
                id={(key) => key.access_key}
                columns={[...COLUMNS, ["Actions", actions]]}
              />
            </div>
          ) : (
            <Empty icon="keys" title="No stored keys" />
          )
        }
      </Await>
    </>
  );
}

export function Keys() {
  if (useCell(session).state === "open") return <KeyList />;
  return (
    <>
      <Heading title="Keys" />
      <ReadOnlyNotice />
    </>
  );
}
