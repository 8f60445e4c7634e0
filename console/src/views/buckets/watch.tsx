// The changes of a bucket as they happen.
import { useEffect, useMemo, useState } from "preact/hooks";
import { amend, href } from "../../lib/route";
import { searchesFor } from "../../lib/search";
import { bucketOf } from "../../server/bucket";
import type { Message } from "../../server/messages";
import { keepWatching } from "../../server/watch";
import { Input } from "../../ui/inputs";
import { Badge, Time } from "../../ui/parts";
import { Empty, Failure } from "../../ui/states";
import { Table } from "../../ui/table";
import type { TabProps } from "../kind";
import { revisionExcerpt } from "./key";

const ROWS_MAX = 200;
const KEPT_BYTES = 200; // of each value
const DRAW_MS = 100;

export function Watch({ stream, name, at: { filter = "" } }: TabProps) {
  const bucket = bucketOf(stream);
  const seen = useMemo(() => ({ seq: stream.state.last_seq, changes: [] as Message[] }), [filter]);
  const [, setDrawnSeq] = useState(0);
  const [error, onError] = useState<unknown>();
  const [isPaused, setPaused] = useState(false);

  useEffect(() => {
    if (isPaused) return;
    let search;
    try {
      [search] = searchesFor(filter, bucket.prefix);
    } catch (error) {
      return onError(error);
    }
    // A consumer filters only by whole parts, so the page compares the rest.
    const { prefix, filter: pattern, contains = "" } = search!;
    const [start, piece] = filter.includes("*") ? [prefix, contains] : [prefix + contains, ""];
    const abort = new AbortController();
    const timer = setInterval(() => setDrawnSeq(seen.seq), DRAW_MS);
    const onMessage = (message: Message) => {
      const { subject } = message;
      if (!subject.startsWith(start) || !subject.includes(piece, start.length)) return;
      if (seen.changes.unshift({ ...message, data: message.data.slice(0, KEPT_BYTES) }) > ROWS_MAX)
        seen.changes.pop();
    };
    void keepWatching({
      stream: bucket.stream,
      filter: pattern ?? start.replace(/[^.]*$/, ">"),
      position: seen,
      signal: abort.signal,
      onMessage,
      onError,
    });
    return () => {
      abort.abort();
      clearInterval(timer);
    };
  }, [seen, isPaused]);

  const keyOf = ({ subject }: Message) => subject.slice(bucket.prefix.length);
  return (
    <div class="card">
      <header class="row">
        <Input
          label="Keys to watch"
          placeholder="The start of a key, or users.*.name"
          value={filter}
          onChange={(filter) => amend({ filter })}
        />
        <button onClick={() => setPaused(!isPaused)}>{isPaused ? "Resume" : "Pause"}</button>
        {!isPaused && !error && <Badge tone="good">live</Badge>}
      </header>
      <Failure error={error} />
      {seen.changes.length ? (
        <Table
          label="Changes"
          rows={seen.changes}
          id={({ seq }) => seq}
          link={(row) => href({ view: "buckets", name, item: keyOf(row) })}
          columns={[
            ["Key", keyOf, "grow mono"],
            ["Value", revisionExcerpt, "grow mono"],
            ["Revision", ({ seq }) => seq, "number"],
            ["Written", ({ time }) => <Time of={time} />, "wide muted"],
          ]}
        />
      ) : (
        <Empty icon="overview" title="Waiting for changes">
          Each put and delete appears here as it is stored.
        </Empty>
      )}
    </div>
  );
}
