// Key-value buckets as a kind of stream.
import { count, duration, plural, size } from "../../lib/format";
import { bucketOf, HISTORY_MAX } from "../../server/bucket";
import { show } from "../../ui/dialog";
import { FLAG, SIZE, wholeNumber } from "../../ui/settings";
import { numberColumn } from "../../ui/table";
import type { Kind } from "../kind";
import { DESCRIPTION, MAX_AGE, STORAGE } from "../stream-settings";
import { Keys } from "./keys";
import { Watch } from "./watch";
import { PutKey } from "./write";

export const buckets: Kind = {
  view: "buckets",
  title: "Key-value",
  noun: "bucket",
  purpose: "Keys and values with their history",
  prefix: "KV_",
  columns: [
    [
      "Keys",
      ({ state }) => count(state.num_subjects ?? 0),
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
  summary: ({ state, config }) =>
    `${plural(state.num_subjects ?? 0, "key")} (deleted ones included) · ${size(state.bytes)} · history of ${config.max_msgs_per_subject}` +
    (config.max_age ? ` · keys live ${duration(config.max_age)}` : ""),
  tabs: { Keys, Watch },
  Actions({ stream, at }) {
    const bucket = bucketOf(stream);
    return (
      bucket.isWritable && (
        <button
          class="primary"
          onClick={() => show(<PutKey bucket={bucket} name={at.folder ?? ""} />)}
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
