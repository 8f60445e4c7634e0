// One key: a revision's value, its difference to another, and the history.
import { useRef, useState } from "preact/hooks";
import { excerpt } from "../../lib/bytes";
import { useLoad } from "../../lib/load";
import { type Bucket, historyUpTo, isStillWhole, latest, removalOf } from "../../server/bucket";
import { isTree, typeOf } from "../../server/elements";
import { endOf, isLease, rowOf } from "../../server/expiry";
import type { KeyRow } from "../../server/keys";
import type { Message } from "../../server/messages";
import { Author } from "../../ui/author";
import { show } from "../../ui/dialog";
import { Diff } from "../../ui/diff";
import { Badge, Detail, Facts, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { type Column, Table } from "../../ui/table";
import { Value } from "../../ui/value";
import { Elements } from "./elements";
import { Expiry, EXPIRY_POLL_MS } from "./expiry";
import { DeleteKey, PutKey, RollBack } from "./write";

export function revisionExcerpt(revision: Message) {
  const label = removalOf(revision) ?? (isTree(revision) && `large ${typeOf(revision)}`);
  return label ? <Badge>{label}</Badge> : excerpt(revision.data);
}

const authorColumn = (since?: number): Column<Message>[] =>
  since === undefined ? [] : [["Author", (row) => <Author of={row} since={since} />]];

/** A change of another key usually costs two requests. */
function useHistory(bucket: Bucket, name: string) {
  const known = useRef<Message[]>([]);
  return useLoad(
    async () => {
      const newest = await latest(bucket, name);
      if (newest?.seq !== known.current[0]?.seq || !(await isStillWhole(bucket, known.current)))
        known.current = newest ? await historyUpTo(bucket, newest) : [];
      return known.current;
    },
    [],
    { version: bucket.version },
  );
}

function Life({ bucket, name, seq }: { bucket: Bucket; name: string; seq: number }) {
  const loaded = useLoad(() => rowOf(bucket, name), [seq], { everyMs: EXPIRY_POLL_MS });
  const describe = (row: KeyRow) =>
    endOf(row) || row.lease ? <Expiry of={row} now={bucket.now} /> : "never";
  return <Await of={loaded}>{(row) => row && <Facts of={[["Expires", describe(row)]]} />}</Await>;
}

interface RevisionProps {
  bucket: Bucket;
  name: string;
  shown: Message;
  history: Message[];
}

function Revision({ bucket, name, shown, history }: RevisionProps) {
  const [otherSeq, setOtherSeq] = useState(0);
  const others = history.filter((row) => row.seq !== shown.seq && !isTree(row) && !isTree(shown));
  const other = others.find(({ seq }) => seq === otherSeq);
  const [before, after] = other && other.seq > shown.seq ? [shown, other] : [other, shown];
  return (
    <>
      <div class="row spread">
        <p class="muted">
          Revision {shown.seq} · <Time of={shown.time} />{" "}
          {typeOf(shown) && <Badge>{typeOf(shown)}</Badge>}{" "}
          {shown !== history[0] && <Badge tone="warn">not current</Badge>}
        </p>
        {others.length > 0 && (
          <select
            aria-label="Compare with"
            value={other?.seq ?? 0}
            onChange={(event) => setOtherSeq(Number(event.currentTarget.value))}
          >
            <option value={0}>{other ? "Stop comparing" : "Compare with…"}</option>
            {others.map(({ seq }) => (
              <option key={seq} value={seq}>
                Compare with {seq}
              </option>
            ))}
          </select>
        )}
      </div>
      {before ? (
        <>
          <h3>
            From revision {before.seq} to {after.seq}
          </h3>
          <Diff before={before.data} after={after.data} />
        </>
      ) : removalOf(shown) ? (
        <p class="notice">The key is {removalOf(shown)}.</p>
      ) : typeOf(shown) && shown === history[0] && bucket.isWritable ? (
        <Elements bucket={bucket} name={name} current={shown} />
      ) : isTree(shown) ? (
        <p class="notice">
          A large collection shows its elements only at its current revision, and not in a mirror or
          a sealed bucket.
        </p>
      ) : (
        <Value data={shown.data} />
      )}
    </>
  );
}

export function Key({ bucket, name, asOf }: { bucket: Bucket; name: string; asOf?: string }) {
  const loaded = useHistory(bucket, name);
  const [chosen, setChosen] = useState<Message>();
  const history = loaded.data ?? [];
  const [current] = history;
  const usual = asOf ? history.find(({ time }) => Date.parse(time) <= Date.parse(asOf)) : current;
  const shown = history.find(({ seq }) => seq === chosen?.seq) ?? chosen ?? usual;

  function actions() {
    if (!bucket.isWritable || !current || !shown) return null;
    const target = { bucket, name, current, onWritten: () => setChosen(undefined) };
    if (shown !== current)
      return (
        !removalOf(shown) &&
        !isTree(shown) && (
          <button onClick={() => show(<RollBack {...target} to={shown} />)}>
            Roll back to {shown.seq}
          </button>
        )
      );
    return (
      <>
        {!typeOf(current) && (
          <button
            onClick={() =>
              show(<PutKey {...target} last={history.find((row) => !removalOf(row))} />)
            }
          >
            Edit
          </button>
        )}
        {!removalOf(current) && (
          <button class="danger" onClick={() => show(<DeleteKey {...target} />)}>
            Delete
          </button>
        )}
      </>
    );
  }

  return (
    <Detail title={name} actions={actions()}>
      <Await of={loaded}>
        {() =>
          shown ? (
            <Revision bucket={bucket} name={name} shown={shown} history={history} />
          ) : (
            <Empty
              title={current ? "The history has no value for that time" : "There is no such key"}
            />
          )
        }
      </Await>
      {current && (
        <>
          {shown === current && !removalOf(current) && (bucket.mayExpire || isLease(current)) && (
            <Life bucket={bucket} name={name} seq={current.seq} />
          )}
          <h3>History</h3>
          <Table
            label="History"
            rows={history}
            id={({ seq }) => seq}
            isChosen={(row) => row === shown}
            columns={[
              [
                "Revision",
                (row) => (
                  <button
                    class="cover"
                    aria-label={`Revision ${row.seq}`}
                    onClick={() => setChosen(row === usual ? undefined : row)}
                  >
                    {row.seq}
                  </button>
                ),
              ],
              ["Value", revisionExcerpt, "grow mono"],
              ...authorColumn(bucket.auditedSince),
              ["Written", ({ time }) => <Time of={time} />, "wide muted"],
            ]}
          />
        </>
      )}
    </Detail>
  );
}
