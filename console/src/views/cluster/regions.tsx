// The clusters of a super-cluster, as this server sees them.
import { useCell } from "../../lib/cell";
import { count } from "../../lib/format";
import { type Region, roundTrips } from "../../server/cluster";
import { isReachable } from "../../server/samples";
import { Badge, Card } from "../../ui/parts";
import { Table } from "../../ui/table";

export function Regions({ of, own }: { of: Region[]; own?: string }) {
  const isCurrent = useCell(isReachable);
  const times = useCell(roundTrips);
  function stateOf({ online, servers }: Region) {
    if (!isCurrent) return <Badge>unknown</Badge>;
    if (online === 0) return <Badge tone="bad">unreachable</Badge>;
    return online < servers ? (
      <Badge tone="warn">degraded</Badge>
    ) : (
      <Badge tone="good">online</Badge>
    );
  }
  function roundTripTo({ name, online }: Region) {
    if (name === own) return "this one";
    return (isCurrent && online > 0 && times.get(name)) || "–";
  }
  return (
    <Card title="Regions">
      <Table
        label="Regions"
        rows={of}
        id={({ name }) => name}
        columns={[
          ["Cluster", ({ name }) => name, "grow"],
          ["State", stateOf],
          ["Servers", ({ online, servers }) => `${online} of ${servers}`, "number"],
          ["Replicas", ({ replicas }) => count(replicas), "number wide"],
          ["Round trip", roundTripTo, "number wide"],
        ]}
      />
    </Card>
  );
}
