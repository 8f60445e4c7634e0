// All buckets, object stores or streams.
import { useCell } from "../lib/cell";
import { size } from "../lib/format";
import { LastingError, useLoad } from "../lib/load";
import { amend, href, type Route } from "../lib/route";
import { diagnosis, STATES, type Trouble, troubleOf } from "../server/cluster";
import {
  deleteStream,
  hasFigures,
  idOf,
  isOpen,
  type Listed,
  listStreams,
  type Stream,
} from "../server/streams";
import { show } from "../ui/dialog";
import { Input } from "../ui/inputs";
import { Badge, Heading, Meter, Time } from "../ui/parts";
import { Await, Empty } from "../ui/states";
import { type Column, PagedTable } from "../ui/table";
import { ReadOnlyNotice } from "./access";
import { TroubleBadge } from "./cluster/trouble";
import type { Kind } from "./kind";
import { Create } from "./kind-forms";
import { PublicBadge } from "./objects/policy";

/** By the limit that is nearest. */
function fullness({ config, state }: Stream) {
  const limits = [
    [state.bytes, config.max_bytes],
    [state.messages, config.max_msgs],
  ] as const;
  const shares = limits.filter(([, max]) => max > 0).map(([used, max]) => used / max);
  return shares.length ? <Meter label="Full" share={Math.max(...shares)} /> : "no limit";
}

type Row = Listed & { trouble?: Trouble };

function rowOf(listed: Listed): Row {
  const trouble = troubleOf(listed.name, listed.info, listed.account);
  return {
    ...listed,
    trouble: trouble ?? (listed.info ? undefined : { state: "no_quorum", waits_for: [] }),
  };
}

const rankOf = ({ trouble }: Row) => (trouble ? STATES.indexOf(trouble.state) : STATES.length);

/** A stream that is down shows a dash: the server's zeros would say that it is empty. */
function whileUp([title, cell, look, key]: Column<Stream>): Column<Row> {
  const or =
    <T,>(of: (info: Stream) => T, otherwise: T) =>
    ({ info, trouble }: Row) =>
      info && hasFigures(trouble) ? of(info) : otherwise;
  return [title, or(cell, "–"), look, key && or(key, "")];
}

const FIGURES: Column<Stream>[] = [
  ["Size", ({ state }) => size(state.bytes), "number", ({ state }) => state.bytes],
  ["Full", fullness, "widest muted"],
  [
    "Last write",
    ({ state }) => (state.last_seq ? <Time of={state.last_ts} /> : "never"),
    "wider muted",
    ({ state }) => state.last_ts,
  ],
];

const replicasOf = ({ info }: Row) => info?.config.num_replicas ?? 0;
const leaderOf = ({ cluster }: Stream) => cluster?.leader ?? "–";
const PLACEMENT: Column<Row>[] = [
  ["Replicas", (row) => replicasOf(row) || "–", "number wider", replicasOf],
  whileUp(["Leader", leaderOf, "wider", leaderOf]),
];

const clusterOf = ({ info }: Row) => info?.cluster?.name ?? "–";
const CLUSTER: Column<Row> = ["Cluster", clusterOf, "wide", clusterOf];

export function KindList({ kind, at: { filter = "" } }: { kind: Kind; at: Route }) {
  const loaded = useLoad(listStreams, [], { everyMs: 2000 });
  const cluster = useCell(diagnosis);
  const nameOf = ({ name }: Listed) => name.slice(kind.prefix.length);
  const labelOf = (listed: Listed) => {
    const alias = kind.alias?.(nameOf(listed));
    return alias ? `${alias} (${nameOf(listed)})` : nameOf(listed);
  };
  const all =
    loaded.data?.filter(({ name }) => (/^(KV|OBJ)_(?=.)/.exec(name)?.[0] ?? "") === kind.prefix) ??
    [];
  const rows = all
    .filter((stream) => labelOf(stream).toLowerCase().includes(filter.toLowerCase()))
    .map(rowOf)
    .sort((a, b) => rankOf(a) - rankOf(b));
  return (
    <>
      <Heading
        title={kind.title}
        actions={
          isOpen() && (
            <button class="primary" onClick={() => show(<Create kind={kind} />)}>
              New {kind.noun}
            </button>
          )
        }
      >
        {kind.purpose}
      </Heading>
      <ReadOnlyNotice />
      <div class="card">
        <header class="row">
          <Input label="Filter by name" value={filter} onChange={(filter) => amend({ filter })} />
        </header>
        <Await of={loaded}>
          {() =>
            rows.length ? (
              <PagedTable
                key={filter}
                label={kind.title}
                rows={rows}
                id={idOf}
                deletion={
                  isOpen() && {
                    noun: kind.noun,
                    warning: "This removes all their data and consumers. It cannot be undone.",
                    needsTyping: true,
                    nameOf,
                    targetsOf: (row) => [
                      { name: nameOf(row), remove: () => deleteStream(row.name) },
                    ],
                  }
                }
                link={(stream) =>
                  href({ view: kind.view, name: nameOf(stream), account: stream.account })
                }
                columns={[
                  [
                    "Name",
                    (stream) => (
                      <>
                        {labelOf(stream)} {stream.account && <Badge>{stream.account}</Badge>}{" "}
                        {stream.info && <PublicBadge of={stream.info} />}{" "}
                        {stream.trouble && <TroubleBadge of={stream.trouble} />}
                      </>
                    ),
                    "grow wrap",
                    nameOf,
                  ],
                  ...[...kind.columns, ...FIGURES].map(whileUp),
                  ...(cluster ? PLACEMENT : []),
                  ...(cluster?.clusters ? [CLUSTER] : []),
                ]}
              />
            ) : all.length ? (
              <Empty title="No name matches" />
            ) : (
              <Empty icon={kind.view} title={`No ${kind.noun}s yet`}>
                Those that you or any client create appear here.
              </Empty>
            )
          }
        </Await>
        {loaded.error instanceof LastingError && (
          <Empty title="Type a whole name above to open it">
            {filter && <a href={href({ view: kind.view, name: filter })}>Open {filter}</a>}
          </Empty>
        )}
      </div>
    </>
  );
}
