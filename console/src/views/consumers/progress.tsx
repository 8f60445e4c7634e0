// The sentence at the top of a consumer's page.
import { useLoad } from "../../lib/load";
import { href } from "../../lib/route";
import { type Consumer, isOpen } from "../../server/streams";
import { Failure } from "../../ui/states";
import { findMessage, type Obstacle, obstacleOf, seesWorkers } from "./obstacle";

function MessageLink({ consumer, which }: { consumer: Consumer; which: Obstacle["message"] }) {
  const { ack_floor, num_ack_pending, num_redelivered, stream_name } = consumer;
  const { data: seq, error } = useLoad(() => findMessage(consumer, which), [which], {
    version: `${ack_floor.stream_seq} ${num_ack_pending} ${num_redelivered}`,
  });
  if (error) return <Failure error={error} />;
  if (seq === null && which === "given up")
    return <p>The advisory MAX_DELIVERIES has named each of them.</p>;
  if (!seq) return null;
  const place = { view: "streams", name: stream_name, from: String(seq), item: String(seq) };
  return (
    <p>
      Begin with <a href={href(place)}>message {seq}</a>.
    </p>
  );
}

function otherwise(consumer: Consumer): string {
  if (!seesWorkers(consumer))
    return `Only its leader, ${consumer.cluster?.leader}, sees its workers. Sign in, or open the console of that server.`;
  return consumer.num_pending + consumer.num_ack_pending
    ? "Nothing is known to hold the consumer up."
    : "The consumer has nothing left to deliver.";
}

export function Progress({ consumer }: { consumer: Consumer }) {
  const obstacle = obstacleOf(consumer);
  return (
    <section class={obstacle ? "notice warn" : "notice"} aria-label="Progress">
      <div>
        <p>{obstacle?.sentence ?? otherwise(consumer)}</p>
        {obstacle?.message && isOpen() && (
          <MessageLink consumer={consumer} which={obstacle.message} />
        )}
      </div>
    </section>
  );
}
