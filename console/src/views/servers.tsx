// The servers of a replicated group, with role and lag.
import type { ClusterInfo, PeerInfo } from "@nats-io/jetstream";
import { count, duration } from "../lib/format";
import { Badge, Card } from "../ui/parts";
import { Table } from "../ui/table";

function stateOf(peer?: PeerInfo, leader?: string) {
  if (!peer) return <Badge tone="good">online</Badge>;
  if (peer.offline) return <Badge tone="bad">offline</Badge>;
  if (!leader) return <Badge tone="warn">no leader</Badge>;
  return peer.current ? <Badge tone="good">current</Badge> : <Badge tone="warn">behind</Badge>;
}

/** `linked`: servers that are online, whether the group names them or not. */
export function Servers({
  group: { leader, replicas = [] } = {},
  linked = [],
}: {
  group?: ClusterInfo;
  linked?: string[];
}) {
  const peers = new Map(replicas.map((peer) => [peer.name, peer]));
  const names = new Set([...(leader ? [leader] : []), ...peers.keys(), ...linked]);
  const rows = [...names].sort().map((name) => ({ name, peer: peers.get(name) }));
  return (
    <Table
      label="Servers"
      rows={rows}
      id={({ name }) => name}
      columns={[
        ["Server", ({ name }) => name, "grow"],
        [
          "Role",
          ({ name, peer }) => (name === leader ? <b>leader</b> : peer ? "follower" : "member"),
        ],
        ["State", ({ peer }) => stateOf(peer, leader)],
        ["Lag", ({ peer }) => (peer && leader ? count(peer.lag ?? 0) : "–"), "number"],
        [
          "Last heard",
          ({ peer }) => (peer?.active ? `${duration(peer.active)} ago` : "–"),
          "number wide muted",
        ],
      ]}
    />
  );
}

/** It has no name while no server of its cluster can take it. */
type ReadReplica = PeerInfo & { cluster: string };

export function ReadReplicas({
  group,
}: {
  group?: ClusterInfo & { read_replicas?: ReadReplica[] };
}) {
  if (!group?.read_replicas) return null;
  return (
    <Card title="Read replicas">
      <Table
        label="Read replicas"
        rows={group.read_replicas}
        id={({ cluster }) => cluster}
        columns={[
          ["Region", ({ cluster }) => cluster, "grow"],
          ["Server", ({ name }) => name ?? "–"],
          [
            "State",
            (peer) =>
              peer.name ? stateOf(peer, group.leader) : <Badge tone="bad">no server</Badge>,
          ],
          ["Lag", ({ lag }) => (group.leader ? count(lag) : "–"), "number"],
          [
            "Last heard",
            ({ active }) => (active ? `${duration(active)} ago` : "–"),
            "number wide muted",
          ],
        ]}
      />
    </Card>
  );
}
