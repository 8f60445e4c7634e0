// The consumers of all streams, or of one.
import { useState } from "preact/hooks";
import { count, plural } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { hrefWith, type Route } from "../../lib/route";
import { diagnosis } from "../../server/cluster";
import { type Consumer, isFromLeader, isOpen, listConsumers } from "../../server/streams";
import { Sparkline } from "../../ui/chart";
import { show } from "../../ui/dialog";
import { Input } from "../../ui/inputs";
import { Badge, Heading } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { type Column, PagedTable, textColumn } from "../../ui/table";
import { ReadOnlyNotice } from "../access";
import { ConsumerDetail, DELETION } from "./consumer";
import { CreateConsumer } from "./forms";
import { idOf, lagOver, recordLag } from "./lag";
import { labelOf, StateBadge } from "./progress";

const NAMES_SHOWN_MAX = 10;

/** A follower's zeros would say that nothing waits. */
function figure(title: string, of: (row: Consumer) => number, look = ""): Column<Consumer> {
  const known = (row: Consumer) => (isFromLeader(row) ? of(row) : -1);
  return [title, (row) => (known(row) < 0 ? "–" : count(of(row))), `number ${look}`, known];
}

async function load(stream?: string) {
  const all = await listConsumers(stream);
  recordLag(all.consumers);
  return all;
}

export function ConsumerList({ at: { name: stream, item } }: { at: Route }) {
  const [filter, setFilter] = useState("");
  const loaded = useLoad(() => load(stream), [stream], { everyMs: 2000 });
  const { consumers = [], unknown = [] } = loaded.data ?? {};
  const rows = consumers.filter((row) => idOf(row).toLowerCase().includes(filter.toLowerCase()));
  const chosen = consumers.find((row) => idOf(row) === item);
  const isPartial = !isOpen() && !!diagnosis.value;
  return (
    <div class="split">
      <div class="card">
        <header class="row">
          <Input label="Filter by name or stream" value={filter} onChange={setFilter} />
          {isOpen() && (
            <button class="primary" onClick={() => show(<CreateConsumer of={stream} />)}>
              New consumer
            </button>
          )}
        </header>
        {unknown.length > 0 && (
          <p class="notice warn">
            Consumers may be missing here, because of {plural(unknown.length, "stream")} without a
            leader or without an answer: {unknown.slice(0, NAMES_SHOWN_MAX).join(", ")}
            {unknown.length > NAMES_SHOWN_MAX ? " and others." : "."}
          </p>
        )}
        {isPartial && <p class="notice">This list covers only the streams that this server has.</p>}
        <Await of={loaded}>
          {() =>
            rows.length ? (
              <PagedTable<Consumer>
                key={filter}
                label="Consumers"
                rows={rows}
                id={idOf}
                deletion={isOpen() && DELETION}
                link={(row) => hrefWith({ item: idOf(row) })}
                isChosen={(row) => row === chosen}
                columns={[
                  textColumn("Name", ({ name }) => name, "grow wrap"),
                  ["State", (row) => <StateBadge of={row} />, "", labelOf],
                  [
                    "Stream",
                    ({ stream_name, account }) => (
                      <>
                        {stream_name} {account && <Badge>{account}</Badge>}
                      </>
                    ),
                    "grow wide muted",
                    ({ stream_name }) => stream_name,
                  ],
                  figure("Pending", (row) => row.num_pending),
                  figure("Unacknowledged", (row) => row.num_ack_pending, "wider"),
                  figure("Redelivered", (row) => row.num_redelivered, "wider"),
                  figure("Waiting", (row) => row.num_waiting, "wider"),
                  [
                    "Lag",
                    (row) => <Sparkline label="Lag over time" lines={[lagOver(row)]} />,
                    "wider",
                    (row) => row.num_pending + row.num_ack_pending,
                  ],
                ]}
              />
            ) : consumers.length ? (
              <Empty title="No consumer matches" />
            ) : unknown.length || isPartial ? (
              <Empty title="No consumer is known" />
            ) : (
              <Empty icon="consumers" title="No consumers yet">
                <code>nats consumer add STREAM worker --pull --defaults</code>
              </Empty>
            )
          }
        </Await>
      </div>
      {chosen && <ConsumerDetail key={item} consumer={chosen} />}
    </div>
  );
}

export function Consumers({ at }: { at: Route }) {
  return (
    <>
      <Heading title="Consumers">Readers of streams and their backlog</Heading>
      <ReadOnlyNotice />
      <ConsumerList at={at} />
    </>
  );
}
