// Key-value buckets as a kind of stream.
import { count, duration, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { bucketOf, HISTORY_MAX } from "../../server/bucket";
import { countKeysWithoutPages } from "../../server/elements";
import type { Stream } from "../../server/streams";
import { show } from "../../ui/dialog";
import { FLAG, SIZE, wholeNumber } from "../../ui/settings";
import { numberColumn } from "../../ui/table";
import type { Kind } from "../kind";
import { DESCRIPTION, MAX_AGE, STORAGE } from "../stream-settings";
import { Keys } from "./keys";
import { Watch } from "./watch";
import { NewKey } from "./write";

const COUNT_POLL_MS = 15_000;

/** Only a bucket that allows a TTL per key can have pages, which are no keys. */
function KeyCount({ of: { config, state }, write }: { of: Stream; write: (n: number) => string }) {
  const { data } = useLoad(
    async () => (config.allow_msg_ttl ? countKeysWithoutPages(config.name) : undefined),
    [config.name, config.allow_msg_ttl],
    { everyMs: COUNT_POLL_MS },
  );
  return write(data ?? state.num_subjects ?? 0);
}

export const buckets: Kind = {
  view: "buckets",
  title: "Key-value",
  noun: "bucket",
  purpose: "Keys and values with their history",
  prefix: "KV_",
  columns: [
    [
      "Keys",
      (stream) => <KeyCount of={stream} write={count} />,
      "number",
      ({ state }) => state.num_subjects ?? 0,
    ],
    numberColumn("History", ({ config }) => config.max_msgs_per_subject, "wide"),
    [
      "TTL",
      ({ config }) =>
        config.max_age ? duration(config.max_age) : config.allow_msg_ttl ? "per key" : "none",
      "number wide",
      ({ config }) => config.max_age || Infinity,
    ],
  ],
  summary(stream) {
    const { state, config } = stream;
    const write = (keys: number) =>
      `${plural(keys, "key")} (deleted ones included) · ${size(state.bytes)} · history of ${config.max_msgs_per_subject}` +
      (config.max_age ? ` · keys live ${duration(config.max_age)}` : "");
    return <KeyCount of={stream} write={write} />;
  },
  tabs: { Keys, Watch },
  Actions({ stream, at }) {
    const bucket = bucketOf(stream);
    return (
      bucket.isWritable && (
        <button
          class="primary"
          onClick={() => show(<NewKey bucket={bucket} folder={at.folder ?? ""} />)}
        >
          New key
        </button>
      )
    );
  },
  settings: [
    DESCRIPTION,
    {
      field: "max_msgs_per_subject",
      label: "History",
      format: wholeNumber(HISTORY_MAX),
      isRequired: true,
    },
    MAX_AGE,
    { field: "allow_msg_ttl", label: "Allow a TTL per key", format: FLAG },
    { field: "max_msg_size", label: "Maximum value size", format: SIZE, placeholder: "No limit" },
    ...STORAGE,
  ],
  subjects: (name) => [`$KV.${name}.>`],
  defaults: {
    max_msgs_per_subject: 10,
    discard: "new",
    allow_rollup_hdrs: true,
    allow_direct: true,
    deny_delete: true,
  },
};
