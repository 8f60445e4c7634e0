// Streams that are neither buckets nor object stores.
import { count, plural, size } from "../../lib/format";
import type { Stream } from "../../server/streams";
import { show } from "../../ui/dialog";
import { Field } from "../../ui/inputs";
import { ConsumerList } from "../consumers/consumers";
import type { Kind } from "../kind";
import { Messages } from "./messages";
import { Publish } from "./publish";
import { Purge } from "./purge";
import { Subjects } from "./subjects";

function inputsOf({ config: { subjects = [], mirror, sources = [] } }: Stream): string {
  return mirror
    ? `mirror of ${mirror.name}`
    : [...subjects, ...sources.map(({ name }) => `from ${name}`)].join(", ");
}

export const streams: Kind = {
  view: "streams",
  title: "Streams",
  noun: "stream",
  purpose: "Messages kept in order",
  prefix: "",
  columns: [
    ["Subjects", inputsOf, "grow wide mono muted"],
    ["Messages", ({ state }) => count(state.messages), "number", ({ state }) => state.messages],
    [
      "Consumers",
      ({ state }) => count(state.consumer_count),
      "number wide",
      ({ state }) => state.consumer_count,
    ],
  ],
  summary: (stream) =>
    `${plural(stream.state.messages, "message")} · ${size(stream.state.bytes)} · ${inputsOf(stream)}`,
  tabs: { Messages, Subjects, Consumers: ConsumerList },
  Actions: ({ stream, at }) =>
    !stream.config.sealed && (
      <>
        {!stream.config.deny_purge && (
          <button class="danger" onClick={() => show(<Purge stream={stream} filter={at.filter} />)}>
            Purge
          </button>
        )}
        {stream.config.subjects && (
          <button class="primary" onClick={() => show(<Publish stream={stream} />)}>
            Publish
          </button>
        )}
      </>
    ),
  fields: () => (
    <Field label="Subjects" hint="Separated by blanks or commas">
      <input name="subjects" placeholder="orders.>" required />
    </Field>
  ),
  config: (_, { subjects }) => ({
    subjects: subjects?.match(/[^\s,]+/g) ?? [],
    allow_direct: true,
  }),
};
