// The server at a glance, all from the monitoring pages.
import { useCell } from "../../lib/cell";
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { diagnosis } from "../../server/cluster";
import { page } from "../../server/monitoring";
import { type Sample, samples } from "../../server/samples";
import { Card, Facts, Heading, Meter } from "../../ui/parts";
import { Await, Loading } from "../../ui/states";
import { Health } from "../health";
import { Servers } from "../servers";
import { Backups } from "./backups";
import { Charts } from "./charts";

const PAGES = [
  "varz",
  "jsz",
  "connz",
  "accountz",
  "subsz",
  "streamz",
  "diskz",
  "clusterz",
  "healthz",
  "metrics",
];

function Disk({ store, use = {} }: Pick<Sample, "use"> & { store: NonNullable<Sample["store"]> }) {
  const { disk_used_bytes: used = 0, disk_size_bytes: total } = use;
  const percent = total && Math.floor((100 * used) / total);
  return (
    <Card title="Disk">
      {total && (
        <>
          <p class="figures">
            <span>
              <b>{percent}%</b> <span class="muted">of {size(total)}</span>
            </span>
          </p>
          <Meter label="Used of the volume" share={percent! / 100} />
        </>
      )}
      <Facts
        of={[
          ["The store's files", size(store.used_bytes)],
          ["Live data", size(store.live_bytes)],
          ["Room for data", total ? size(total - used) : "unknown"],
        ]}
      />
    </Card>
  );
}

export function Overview() {
  const all = useCell(samples);
  const loaded = useLoad(() => Promise.all([page("jsz", "?hw-servers=1"), page("routez")]), [], {
    everyMs: 2000,
  });
  const sample = all.at(-1);
  if (!sample)
    return (
      <>
        <Health />
        <Loading />
      </>
    );
  const { varz, store } = sample;
  const name = varz.server_name === varz.server_id ? location.host : varz.server_name;
  return (
    <>
      <Heading title="Overview">
        {name} · {varz.hw_release} ({varz.hw_build}) · up {varz.uptime} · CPU {count(varz.cpu)}%
        {varz.slow_consumers > 0 && ` · ${plural(varz.slow_consumers, "slow consumer")} cut off`}
      </Heading>
      <Health />
      {varz.s3?.warning && (
        <section class="notice warn" aria-label="S3 access">
          <b>S3 access</b>
          <div>{varz.s3.warning}</div>
        </section>
      )}
      <div class="grid">
        <Charts samples={all}>{store && <Disk store={store} use={sample.use} />}</Charts>
      </div>
      <Await of={loaded}>
        {([jsz, { routes }]) => (
          <>
            {varz.cluster.name && (
              <Card
                title={diagnosis.value?.clusters ? "Super-cluster" : `Cluster ${varz.cluster.name}`}
              >
                <Servers
                  group={jsz.hw_servers}
                  linked={[varz.server_name, ...(routes ?? []).map((route) => route.remote_name)]}
                />
              </Card>
            )}
            <Card title="Stored on this server">
              {jsz.disabled ? (
                <p>
                  JetStream is off. Start the server with <code>--jetstream</code> to keep state.
                </p>
              ) : (
                <p class="figures spread">
                  {[
                    [count(jsz.streams), "streams, buckets and stores"],
                    [count(jsz.consumers), "consumers"],
                    [count(jsz.messages), "messages"],
                    [size(jsz.bytes), "of data"],
                  ].map(([figure, what]) => (
                    <span>
                      <b>{figure}</b> <span class="muted">{what}</span>
                    </span>
                  ))}
                </p>
              )}
            </Card>
          </>
        )}
      </Await>
      <Backups name={name} sample={sample} />
      <small class="row links">
        {PAGES.map((path) => (
          <a href={path}>/{path}</a>
        ))}
        <a href="console/licences.txt">Licences</a>
      </small>
    </>
  );
}
