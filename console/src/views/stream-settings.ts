// The fields of a stream's configuration that several kinds have in their forms.
import { diagnosis } from "../server/cluster";
import { samples } from "../server/samples";
import { session } from "../server/session";
import { DURATION, entry, oneOf, type Setting, SIZE, TEXT, wholeNumber } from "../ui/settings";

/** A form can be opened before the first sample has come. */
export function isClustered(): boolean {
  const [sample, now] = [samples.value.at(-1), session.value];
  return !!(sample
    ? sample.varz.cluster.name
    : now.state === "open" && now.connection?.info?.cluster);
}

export const DESCRIPTION: Setting = { field: "description", label: "Description", format: TEXT };

export const MAX_AGE: Setting = {
  field: "max_age",
  label: "Time to live",
  format: DURATION,
  placeholder: "No limit, or 30m, 7d",
};

export const STORAGE: Setting[] = [
  { field: "max_bytes", label: "Maximum size", format: SIZE, placeholder: "No limit, or 10GiB" },
  { field: "storage", label: "Storage", format: oneOf("file", "memory"), isFixed: true },
  { field: "compression", label: "Compression", format: oneOf("none", "s2") },
  {
    field: "num_replicas",
    label: "Replicas",
    format: wholeNumber(5),
    isRequired: true,
    appliesTo: isClustered,
  },
  {
    field: "metadata",
    label: "Read replicas",
    format: entry("holdwater.read_replicas"),
    placeholder: "Other regions, such as west,south",
    appliesTo: () => !!diagnosis.value?.clusters,
  },
];
