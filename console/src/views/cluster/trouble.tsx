// How the other views show that a stream is in trouble.
import { isDown, type Trouble } from "../../server/cluster";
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
