// Key-value buckets as a kind of stream.
import { count, plural, size } from "../../lib/format";
import { bucketOf, HISTORY_MAX } from "../../server/bucket";
import { show } from "../../ui/dialog";
import { Field } from "../../ui/inputs";
import type { Kind } from "../kind";
import { Keys } from "./keys";
import { Watch } from "./watch";
import { PutKey } from "./write";

export const buckets: Kind = {
  view: "buckets",
  title: "Buckets",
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
    ["History", ({ config }) => config.max_msgs_per_subject, "number wide"],
  ],
  summary: ({ state, config }) =>
    `${plural(state.num_subjects ?? 0, "key")} (deleted ones included) · ${size(state.bytes)} · history of ${config.max_msgs_per_subject}`,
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
  fields: () => (
    <Field label="History" hint="Revisions kept of each key">
      <input name="history" type="number" min={1} max={HISTORY_MAX} defaultValue="10" required />
    </Field>
  ),
  config: (name, { history }) => ({
    subjects: [`$KV.${name}.>`],
    max_msgs_per_subject: Number(history),
    discard: "new",
    allow_rollup_hdrs: true,
    allow_direct: true,
    deny_delete: true,
  }),
};
