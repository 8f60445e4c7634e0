// Subscribes to subjects, and shows the latest messages that arrived.
import type { Msg } from "@nats-io/nats-core";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { useCell } from "../../lib/cell";
import { plural } from "../../lib/format";
import { hrefWith } from "../../lib/route";
import { explain } from "../../server/api";
import { headersOf, type Message } from "../../server/messages";
import { session } from "../../server/session";
import { Badge, Detail, Facts, Time } from "../../ui/parts";
import { Empty, Failure } from "../../ui/states";
import { type Column, Table } from "../../ui/table";
import { Content } from "./content";

const ROWS_MAX = 200;
const KEPT_BYTES = 64 * 1024; // of each message
const DRAW_MS = 200;

/** `seq` counts all that the page has received, so an old link never opens another message. */
export type Received = Message & { reply?: string; isCut: boolean };
let lastSeq = 0;

function receive(msg: Msg): Received {
  return {
    seq: ++lastSeq,
    time: new Date().toISOString(),
    subject: msg.subject,
    reply: msg.reply || undefined,
    headers: headersOf(msg),
    data: msg.data.slice(0, KEPT_BYTES),
    isCut: msg.data.length > KEPT_BYTES,
  };
}

/** Subscribes again after a reconnect. */
function useSubscriptions(subjects: string[], isPaused: boolean) {
  const now = useCell(session);
  const connection = now.state === "open" ? now.connection : undefined;
  const seen = useRef({ total: 0, rows: [] as Received[] }).current;
  const [, setDrawn] = useState(0);
  const [isLive, setLive] = useState(false);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    if (isPaused || !connection || connection.isClosed()) return;
    setError(undefined);
    const subscriptions = subjects.map((subject) =>
      connection.subscribe(subject, {
        callback(error, msg) {
          if (error) return setError(explain(error, subject));
          seen.total++;
          if (seen.rows.unshift(receive(msg)) > ROWS_MAX) seen.rows.pop();
        },
      }),
    );
    connection.flush().then(() => setLive(subscriptions.some((one) => !one.isClosed())), setError);
    const timer = setInterval(() => setDrawn(seen.total), DRAW_MS);
    return () => {
      clearInterval(timer);
      setLive(false);
      for (const subscription of subscriptions) subscription.unsubscribe();
    };
  }, [connection, isPaused]);
  return { ...seen, isLive, error };
}

interface Props {
  /** Other subjects need another `key`. */
  subjects: string[];
  noun: string;
  columns: Column<Received>[];
  item?: string;
}

export function Feed({ subjects, noun, columns, item }: Props) {
  const [isPaused, setPaused] = useState(false);
  const { rows, total, isLive, error } = useSubscriptions(subjects, isPaused);
  // It stays open after newer messages have pushed it out of the list.
  const chosen = useMemo(() => rows.find(({ seq }) => String(seq) === item), [item]);
  return (
    <div class="split">
      <div class="card">
        <header class="row spread">
          <span class="row muted">
            <Badge tone={isLive ? "good" : "plain"}>{isLive ? "live" : "not subscribed"}</Badge>
            {plural(total, noun)}
            {total > ROWS_MAX && `, the latest ${ROWS_MAX} shown`}
          </span>
          <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
        </header>
        <Failure error={error} />
        {rows.length ? (
          <Table
            label={`Received ${noun}s`}
            rows={rows}
            id={({ seq }) => seq}
            link={({ seq }) => hrefWith({ item: String(seq) })}
            isChosen={(row) => row === chosen}
            columns={[...columns, ["Received", ({ time }) => <Time of={time} />, "wider muted"]]}
          />
        ) : (
          <Empty title={`No ${noun}s yet`}>
            <span class="mono">{subjects.join(" ")}</span>
          </Empty>
        )}
      </div>
      {chosen && (
        <Detail title={chosen.subject}>
          <Facts
            of={[
              ["Received", <Time of={chosen.time} />],
              ["Reply to", chosen.reply],
            ]}
          />
          <Content {...chosen} />
        </Detail>
      )}
    </div>
  );
}
