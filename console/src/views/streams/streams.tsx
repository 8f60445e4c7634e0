// Streams that are neither buckets nor object stores.
import { count, plural, size } from "../../lib/format";
import type { Stream } from "../../server/streams";
import { show } from "../../ui/dialog";
import { DURATION, FLAG, LIST, oneOf, SIZE, wholeNumber } from "../../ui/settings";
import { ConsumerList } from "../consumers/consumers";
import type { Kind } from "../kind";
import { DESCRIPTION, MAX_AGE, STORAGE } from "../stream-settings";
import { Messages } from "./messages";
import { Publish } from "./publish";
import { Purge } from "./purge";
import { Subjects } from "./subjects";

const LIMIT = { format: wholeNumber(), placeholder: "No limit" };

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
  settings: [
    { field: "subjects", label: "Subjects", format: LIST, placeholder: "orders.> returns.*" },
    DESCRIPTION,
    { field: "retention", label: "Retention", format: oneOf("limits", "interest", "workqueue") },
    MAX_AGE,
    { field: "allow_msg_ttl", label: "Allow a TTL per message", format: FLAG },
    { field: "duplicate_window", label: "Duplicate window", format: DURATION, placeholder: "2m" },
    { field: "max_msgs", label: "Maximum messages", ...LIMIT },
    { field: "max_msgs_per_subject", label: "Maximum per subject", ...LIMIT },
    { field: "max_msg_size", label: "Maximum message size", ...LIMIT, format: SIZE },
    { field: "discard", label: "When full, discard", format: oneOf("old", "new") },
    ...STORAGE,
  ],
  defaults: { allow_direct: true },
};
