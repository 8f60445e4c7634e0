// The servers and regions, then the degraded streams of all accounts.
import { useCell } from "../../lib/cell";
import { count, size } from "../../lib/format";
import { type ClusterServer, type Diagnosis, diagnosis } from "../../server/cluster";
import { addresses, isReachable, samples } from "../../server/samples";
import { Badge, Card, Heading } from "../../ui/parts";
import { Empty, Loading } from "../../ui/states";
import { type Column, Table } from "../../ui/table";
import { Health } from "../health";
import { DegradedStreams } from "./degraded";
import { Regions } from "./regions";

const FAULTS: Record<string, string> = {
  other_store: "store replaced",
  no_link: "no link",
  needs_repair: "needs repair",
  disk: "disk trouble",
};

const CLUSTER: Column<ClusterServer> = ["Cluster", ({ cluster }) => cluster ?? "–"];

/** A server that listens on all addresses is linked by the address of its route. */
function consoleOf({ name, monitor_url = "" }: ClusterServer): string | undefined {
  if (!/^https?:\/\//.test(monitor_url) || !URL.canParse(monitor_url)) return undefined;
  const url = new URL("#/cluster", monitor_url);
  if (!["0.0.0.0", "[::]"].includes(url.hostname)) return url.href;
  const address = addresses.get(name);
  if (!address) return undefined;
  url.hostname = address.includes(":") ? `[${address}]` : address;
  return url.href;
}

function ServerTable({ of, own }: { of: Diagnosis; own: string }) {
  const isCurrent = useCell(isReachable);
  const bytes = (n?: number) => (n === undefined ? "–" : size(n));
  function nameOf(server: ClusterServer) {
    const link = server.name !== own && consoleOf(server);
    return link ? <a href={link}>{server.name}</a> : server.name;
  }
  function stateOf({ name, state }: ClusterServer) {
    if (!isCurrent)
      return name === own ? <Badge tone="bad">no answer</Badge> : <Badge>unknown</Badge>;
    return <Badge tone={state === "online" ? "good" : "bad"}>{FAULTS[state] ?? state}</Badge>;
  }
  return (
    <Table
      label="Servers"
      rows={of.servers}
      id={({ name }) => name}
      columns={[
        ["Server", nameOf, "grow"],
        ...(of.clusters ? [CLUSTER] : []),
        ["State", stateOf],
        ["Role", ({ name }) => (name === of.meta_leader ? "meta leader" : ""), "wide"],
        ["Replicas", ({ replicas }) => count(replicas), "number wide"],
        ["On disk", ({ storage }) => bytes(storage), "number wide"],
        ["In memory", ({ memory }) => bytes(memory), "number wider"],
        ["Release", ({ release }) => release ?? "–"],
        ["Build", ({ build }) => build ?? "–", "wider mono muted"],
      ]}
    />
  );
}

export function Cluster() {
  const now = useCell(diagnosis);
  const varz = useCell(samples).at(-1)?.varz;
  if (!varz) return <Loading />;
  if (!now)
    return (
      <>
        <Health />
        <Empty icon="cluster" title="This server has no clustered JetStream" />
      </>
    );
  return (
    <>
      <Heading title="Cluster">
        {varz.cluster.name} · as {varz.server_name} sees it
      </Heading>
      <Health />
      <Card title="Servers">
        <ServerTable of={now} own={varz.server_name} />
      </Card>
      {now.clusters && <Regions of={now.clusters} own={varz.cluster.name} />}
      {now.streams.length > 0 && <DegradedStreams of={now} />}
    </>
  );
}
