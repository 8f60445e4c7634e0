// One consumer: its lag over time, its position, and its actions.
import type { ComponentChildren } from "preact";
import { count, duration, errorText } from "../../lib/format";
import { reloadAll } from "../../lib/load";
import { amend, href } from "../../lib/route";
import {
  type Consumer,
  deleteConsumer,
  isFromLeader,
  isOpen,
  pauseConsumer,
} from "../../server/streams";
import { Chart } from "../../ui/chart";
import { DeleteDialog } from "../../ui/deletion";
import { Dialog, type Fields, show } from "../../ui/dialog";
import { Field } from "../../ui/inputs";
import { Detail, Facts, Time } from "../../ui/parts";
import type { Deletion } from "../../ui/selection";
import { toast } from "../../ui/toast";
import { configureConsumer } from "./forms";
import { idOf, lagOver } from "./lag";
import { Progress } from "./progress";

export const DELETION: Deletion<Consumer> = {
  noun: "consumer",
  warning:
    "A consumer's position is lost for good. A stream with interest retention also drops the messages that no other consumer needs.",
  nameOf: idOf,
  targetsOf: (consumer) => [{ name: idOf(consumer), remove: () => deleteConsumer(consumer) }],
};

function Pause({ consumer }: { consumer: Consumer }) {
  async function submit({ minutes }: Fields) {
    await pauseConsumer(consumer, new Date(Date.now() + Number(minutes) * 60e3));
    return `Paused ${consumer.name}.`;
  }
  return (
    <Dialog title={`Pause ${consumer.name}?`} action="Pause" onSubmit={submit}>
      <p>The consumer delivers nothing until the time is over or you resume it.</p>
      <Field label="Minutes">
        <input name="minutes" type="number" min={1} max={1e7} defaultValue="60" required />
      </Field>
    </Dialog>
  );
}

const limitOf = (limit = 0) => (limit > 0 ? count(limit) : "no limit");

function timeOf(position: Consumer["delivered"]) {
  const time = position.last_active as unknown as string | undefined; // the library's type is wrong
  return time ? <Time of={time} /> : "none known";
}

export function ConsumerDetail({ consumer }: { consumer: Consumer }) {
  const { name, stream_name, account, config, paused } = consumer;
  const known = (value: ComponentChildren) => (isFromLeader(consumer) ? value : "–");
  const resume = () =>
    pauseConsumer(consumer)
      .then(() => `Resumed ${name}.`, errorText)
      .then(toast)
      .then(reloadAll);
  const pause = () => show(<Pause consumer={consumer} />);
  const remove = () =>
    show(
      <DeleteDialog
        {...DELETION}
        targets={DELETION.targetsOf(consumer)}
        onDone={() => amend({ item: "" })}
      />,
    );
  return (
    <Detail
      title={name}
      actions={
        isOpen() && (
          <>
            <button onClick={() => configureConsumer(consumer)}>Edit</button>
            <button onClick={paused ? resume : pause}>{paused ? "Resume" : "Pause"}</button>
            <button class="danger" onClick={remove}>
              Delete
            </button>
          </>
        )
      }
    >
      <Progress consumer={consumer} />
      {isFromLeader(consumer) && (
        <Chart
          label="Lag over time"
          series={{ "messages behind": lagOver(consumer) }}
          format={count}
        />
      )}
      <Facts
        of={[
          [
            "Stream",
            <a href={href({ view: "streams", name: stream_name, account })}>{stream_name}</a>,
          ],
          ["Description", config.description],
          [
            "Kind",
            `${config.durable_name ? "durable" : "ephemeral"} ${config.deliver_subject ? "push" : "pull"}`,
          ],
          ["Filter", config.filter_subjects?.join(", ") ?? config.filter_subject],
          ["Paused until", paused && config.pause_until && <Time of={config.pause_until} />],
          ["Pending", known(count(consumer.num_pending))],
          ["Unacknowledged", known(count(consumer.num_ack_pending))],
          ["Redelivered", known(count(consumer.num_redelivered))],
          ["Waiting pulls", known(count(consumer.num_waiting))],
          ["Delivered up to", known(consumer.delivered.stream_seq)],
          ["Ack floor", known(consumer.ack_floor.stream_seq)],
          ["Last delivery", known(timeOf(consumer.delivered))],
          ["Last ack", known(timeOf(consumer.ack_floor))],
          ["Maximum unacknowledged", limitOf(config.max_ack_pending)],
          ["Maximum deliveries", limitOf(config.max_deliver)],
          ["Ack wait", config.ack_wait && duration(config.ack_wait)],
        ]}
      />
    </Detail>
  );
}
