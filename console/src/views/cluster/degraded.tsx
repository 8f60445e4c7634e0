// The degraded streams of all accounts, with one row for each cause.
import { count, plural } from "../../lib/format";
import { type DegradedStream, type Diagnosis, STATES } from "../../server/cluster";
import { Badge, Card, Prose } from "../../ui/parts";
import { PagedTable } from "../../ui/table";
import { Explanation, TroubleBadge } from "./trouble";

const UNFOLDED_MAX = 3;

type Group = [DegradedStream, ...DegradedStream[]];

function byCause(streams: DegradedStream[]): [string, Group][] {
  const groups = new Map<string, Group>();
  for (const stream of streams) {
    const key = `${stream.state} ${stream.cause}`;
    const group = groups.get(key);
    if (group) group.push(stream);
    else groups.set(key, [stream]);
  }
  return [...groups];
}

/** A remedy may name its stream, and is then shown with that stream. */
function Cause({ streams }: { streams: Group }) {
  const [first] = streams;
  const hasOneRemedy = streams.every(({ remedy }) => remedy === first.remedy);
  const list = streams.map(({ name, account, current, replicas, leader, remedy = "" }) => (
    <p>
      <b>{name}</b> {account !== "$G" && <Badge>{account}</Badge>}{" "}
      <span class="muted">
        {current} of {plural(replicas, "replica")}, {leader ? `led by ${leader}` : "no leader"}.{" "}
        {!hasOneRemedy && <Prose text={remedy} />}
      </span>
    </p>
  ));
  return (
    <>
      <p>
        <TroubleBadge of={first} />{" "}
        <Explanation of={hasOneRemedy ? first : { ...first, remedy: "" }} />
      </p>
      {streams.length > UNFOLDED_MAX ? (
        <details>
          <summary>Show the streams{!hasOneRemedy && " and what to do"}</summary>
          {list}
        </details>
      ) : (
        list
      )}
    </>
  );
}

export function DegradedStreams({ of }: { of: Diagnosis }) {
  const total = STATES.reduce((sum, state) => sum + of[state], 0);
  return (
    <Card title={plural(total, "degraded stream")}>
      {total > of.streams.length && (
        <p class="muted">
          These are the worst {count(of.streams.length)}.{" "}
          <a href={`clusterz?limit=${total}`}>/clusterz</a> has all.
        </p>
      )}
      <PagedTable
        label="Degraded streams"
        rows={byCause(of.streams)}
        id={([key]) => key}
        columns={[
          ["Cause", ([, streams]) => <Cause streams={streams} />, "grow wrap"],
          ["Streams", ([, streams]) => count(streams.length), "number"],
        ]}
      />
    </Card>
  );
}
