// What holds a consumer up, as its leader has judged it, and the action that skips a message.
import { href } from "../../lib/route";
import { acknowledge } from "../../server/api";
import { type Consumer, isFromLeader, isOpen } from "../../server/streams";
import { Dialog, show } from "../../ui/dialog";
import { Badge, Prose, Time } from "../../ui/parts";

/** The result is empty for a consumer that needs no attention. */
export function labelOf({ cluster, paused, hw_progress: progress }: Consumer): string {
  if (cluster && !cluster.leader) return "no leader";
  if (paused) return "paused";
  if (progress?.blocked) return "blocked";
  const isNotable = progress?.stuck || ["failing", "gave_up"].includes(progress?.state ?? "");
  return isNotable ? progress!.state.replace("_", " ") : "";
}

export function StateBadge({ of }: { of: Consumer }) {
  const label = labelOf(of);
  const isUsual = label === "blocked" && !of.hw_progress?.stuck; // a busy consumer is often at its limit
  return label ? <Badge tone={isUsual ? "plain" : "warn"}>{label}</Badge> : null;
}

function Skip({ consumer, seq, subject }: { consumer: Consumer; seq: number; subject: string }) {
  async function submit() {
    await acknowledge(subject, "+TERM skipped in the console");
    return `Skipped message ${seq}.`;
  }
  return (
    <Dialog title={`Skip message ${seq}?`} action="Skip" isDangerous onSubmit={submit}>
      <p>
        {consumer.name} does not deliver it again. Other consumers still get it. A work queue or a
        stream with interest retention removes it if no other consumer needs it.
      </p>
    </Dialog>
  );
}

function whyUnknown(consumer: Consumer): string {
  const { cluster } = consumer;
  if (cluster && !cluster.leader) return "The consumer delivers nothing, as it has no leader.";
  if (!isFromLeader(consumer))
    return `Only its leader, ${cluster?.leader}, knows its backlog and its workers. Sign in, or open the console of that server.`;
  return "The server does not judge this consumer's progress.";
}

export function Progress({ consumer }: { consumer: Consumer }) {
  const progress = consumer.hw_progress;
  const { seq, ack_subject: subject } = progress?.message ?? {};
  const delivered = progress?.state === "unacknowledged" ? progress.message?.delivered : undefined;
  const place = { view: "streams", name: consumer.stream_name, from: `${seq}`, item: `${seq}` };
  return (
    <section class={progress?.stuck ? "notice warn" : "notice"} aria-label="Progress">
      {progress ? (
        <div class="stack tight">
          <p>
            <Prose text={`${progress.text.replace(/^./, (first) => first.toUpperCase())}.`} />
          </p>
          {progress.since && (
            <p>
              {delivered ? `Message ${seq} was delivered at ` : "This has been so since "}
              <Time of={delivered ?? progress.since} />.
            </p>
          )}
          {progress.next && labelOf(consumer) && !(subject && isOpen()) && (
            <p>
              <Prose text={progress.next} />
            </p>
          )}
          {seq && isOpen() && (
            <p class="row">
              <a href={href(place)}>Show message {seq}</a>
              {subject && (
                <button onClick={() => show(<Skip {...{ consumer, seq, subject }} />)}>
                  Skip message {seq}
                </button>
              )}
            </p>
          )}
        </div>
      ) : (
        <p>{whyUnknown(consumer)}</p>
      )}
    </section>
  );
}
