// A stream's limits, settings, origins and replicas. Monitoring has all of it, so it needs no login.
import type { StreamSourceInfo } from "@nats-io/jetstream";
import type { ComponentChildren } from "preact";
import { utf8 } from "../../lib/bytes";
import { count, duration, size } from "../../lib/format";
import type { Stream } from "../../server/streams";
import { Badge, Card, Facts, Meter, Time } from "../../ui/parts";
import { Table } from "../../ui/table";
import { Value } from "../../ui/value";
import type { TabProps } from "../kind";
import { ReadReplicas, Servers } from "../servers";

function usage(
  label: string,
  used: number,
  max: number,
  format: (n: number) => string,
): [string, ComponentChildren] {
  return [
    label,
    <>
      {format(used)} <span class="muted">{max > 0 ? `of ${format(max)}` : "· no limit"}</span>
      {max > 0 && <Meter label={label} share={used / max} />}
    </>,
  ];
}

function Limits({ stream: { config, state, ts } }: { stream: Stream }) {
  const ageMs =
    state.messages && Math.max(0, (ts ? Date.parse(ts) : Date.now()) - Date.parse(state.first_ts));
  return (
    <Card title="Limits">
      <Facts
        of={[
          usage("Messages", state.messages, config.max_msgs, count),
          usage("Size", state.bytes, config.max_bytes, size),
          usage("Age", ageMs * 1e6, config.max_age, duration),
          usage("Consumers", state.consumer_count, config.max_consumers, count),
          ["Per subject", config.max_msgs_per_subject > 0 && count(config.max_msgs_per_subject)],
          ["Message size", config.max_msg_size > 0 && size(config.max_msg_size)],
          [
            "When full",
            config.discard === "new" ? "refuses new messages" : "drops the oldest messages",
          ],
        ]}
      />
    </Card>
  );
}

function contactOf({ error, active }: StreamSourceInfo) {
  if (error) return <Badge tone="bad">{error.description}</Badge>;
  return active < 0 ? <Badge tone="warn">never</Badge> : `${duration(active)} ago`;
}

export function Details({ stream }: TabProps) {
  const { config, state, mirror, sources = [], cluster } = stream;
  const origins = mirror ? [mirror] : sources;
  return (
    <>
      <div class="pair">
        <Limits stream={stream} />
        <Card title="Settings">
          <Facts
            of={[
              ["Description", config.description],
              [
                "Subjects",
                config.subjects && <span class="mono">{config.subjects.join(", ")}</span>,
              ],
              ["Sequences", state.messages > 0 && `${state.first_seq} to ${state.last_seq}`],
              ["Storage", config.storage],
              ["Retention", config.retention],
              ["Replicas", config.num_replicas],
              ["Cluster", cluster?.name],
              ["Created", <Time of={stream.created} />],
            ]}
          />
          <details>
            <summary>Whole configuration</summary>
            <Value label="Configuration" data={utf8(JSON.stringify(config))} />
          </details>
        </Card>
      </div>
      {origins.length > 0 && (
        <Card title={mirror ? "Mirror of" : "Sources"}>
          <Table
            label="Origins"
            rows={origins}
            id={(origin) => origins.indexOf(origin)}
            columns={[
              ["Stream", ({ name }) => name, "grow"],
              ["Lag", ({ lag }) => count(lag), "number"],
              ["Last heard", contactOf, "number muted"],
            ]}
          />
        </Card>
      )}
      {cluster?.replicas && (
        <Card title="Replicas">
          <Servers group={cluster} />
        </Card>
      )}
      <ReadReplicas group={cluster} />
    </>
  );
}
