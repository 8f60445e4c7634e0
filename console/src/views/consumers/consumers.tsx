// The consumers of all streams, or of one.
import { useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { hrefWith, type Route } from "../../lib/route";
import { type Consumer, isOpen, listConsumers } from "../../server/streams";
import { Sparkline } from "../../ui/chart";
import { show } from "../../ui/dialog";
import { Input } from "../../ui/inputs";
import { Badge, Heading } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { numberColumn, PagedTable, textColumn } from "../../ui/table";
import { ReadOnlyNotice } from "../access";
import { ConsumerDetail, DELETION } from "./consumer";
import { CreateConsumer } from "./forms";
import { idOf, lagOver, recordLag } from "./lag";
import { obstacleOf } from "./obstacle";

function stateOf(consumer: Consumer) {
  const obstacle = obstacleOf(consumer);
  return obstacle && <Badge tone="warn">{obstacle.label}</Badge>;
}

export function ConsumerList({ at: { name: stream, item } }: { at: Route }) {
  const [filter, setFilter] = useState("");
  const loaded = useLoad(() => listConsumers(stream).then(recordLag), [stream], { everyMs: 2000 });
  const rows =
    loaded.data?.filter((row) => idOf(row).toLowerCase().includes(filter.toLowerCase())) ?? [];
  const chosen = loaded.data?.find((row) => idOf(row) === item);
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
        <Await of={loaded}>
          {(all) =>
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
                  ["State", stateOf, "", (row) => obstacleOf(row)?.label ?? ""],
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
                  numberColumn("Pending", (row) => row.num_pending),
                  numberColumn("Unacknowledged", (row) => row.num_ack_pending, "wider"),
                  numberColumn("Redelivered", (row) => row.num_redelivered, "wider"),
                  numberColumn("Waiting", (row) => row.num_waiting, "wider"),
                  [
                    "Lag",
                    (row) => <Sparkline label="Lag over time" lines={[lagOver(row)]} />,
                    "wider",
                    (row) => row.num_pending + row.num_ack_pending,
                  ],
                ]}
              />
            ) : all.length ? (
              <Empty title="No consumer matches" />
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
