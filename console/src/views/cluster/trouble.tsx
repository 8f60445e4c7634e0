// How the other views show that the cluster, or one stream, is in trouble.
import { useCell } from "../../lib/cell";
import { href } from "../../lib/route";
import { diagnosis, isDown, type Trouble } from "../../server/cluster";
import { Badge, Prose } from "../../ui/parts";

const LABELS = {
  offline: "offline",
  no_quorum: "no quorum",
  held: "held",
  under_replicated: "under-replicated",
};

function labelOf({ state, waits_for }: Trouble): string {
  return [LABELS[state], waits_for.map(({ name }) => name).join(", ")].filter(Boolean).join(": ");
}

export function TroubleBadge({ of }: { of: Trouble }) {
  return <Badge tone={isDown(of) ? "bad" : "warn"}>{labelOf(of)}</Badge>;
}

export function Explanation({ of: { cause, remedy = "" } }: { of: Trouble }) {
  return cause ? <Prose text={`${cause}. ${remedy}`} /> : null;
}

export function TroubleNotice({ of }: { of: Trouble }) {
  return (
    <section class={`notice ${isDown(of) ? "bad" : "warn"}`} aria-label="Stream health">
      <b>{labelOf(of)}</b>
      <p>
        <Explanation of={of} />
      </p>
    </section>
  );
}

/** Above every view while anything is wrong. */
export function ClusterBanner({ hasLink }: { hasLink: boolean }) {
  const now = useCell(diagnosis);
  if (!now || now.status === "ok") return null;
  const isOutage = now.status === "outage";
  return (
    <section class={`notice ${isOutage ? "bad" : "warn"}`} aria-label="Cluster health">
      <b>{isOutage ? "Outage" : "Degraded"}</b>
      <p>
        <Prose
          text={
            now.summary ??
            "This server is not a member of the cluster's JetStream. The overview says why."
          }
        />{" "}
        {hasLink && <a href={href({ view: "cluster" })}>Show the cluster</a>}
      </p>
    </section>
  );
}
