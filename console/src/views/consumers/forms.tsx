// The forms that create and configure a consumer.
import { errorText } from "../../lib/format";
import { type Members, mergeEdit } from "../../lib/json";
import { useLoad } from "../../lib/load";
import { go, hrefWith } from "../../lib/route";
import { createNew, NO_CONSUMER } from "../../server/api";
import { type Consumer, consumerConfig, listStreams, putConsumer } from "../../server/streams";
import { Dialog, type Fields, show } from "../../ui/dialog";
import { Field } from "../../ui/inputs";
import {
  DURATION,
  LIST,
  oneOf,
  type Setting,
  TEXT,
  useSettings,
  wholeNumber,
} from "../../ui/settings";
import { toast } from "../../ui/toast";
import { DESCRIPTION } from "../stream-settings";

const startOf = (policy: string): Partial<Setting> => ({
  isFixed: true,
  isRequired: true,
  appliesTo: (shown) => shown("deliver_policy") === policy,
});

const SETTINGS: Setting[] = [
  { field: "filter_subjects", label: "Filter subjects", format: LIST, placeholder: "All subjects" },
  DESCRIPTION,
  {
    field: "deliver_policy",
    label: "Deliver",
    format: oneOf("all", "new", "last", "last_per_subject", "by_start_sequence", "by_start_time"),
    isFixed: true,
  },
  {
    field: "opt_start_seq",
    label: "Start sequence",
    format: wholeNumber(),
    ...startOf("by_start_sequence"),
  },
  {
    field: "opt_start_time",
    label: "Start time",
    format: TEXT,
    placeholder: "2026-01-02T03:04:05Z",
    ...startOf("by_start_time"),
  },
  {
    field: "ack_policy",
    label: "Ack policy",
    format: oneOf("none", "all", "explicit"),
    isFixed: true,
  },
  { field: "ack_wait", label: "Ack wait", format: DURATION, placeholder: "30s" },
  {
    field: "max_deliver",
    label: "Maximum deliveries",
    format: wholeNumber(),
    placeholder: "No limit",
  },
  { field: "max_ack_pending", label: "Maximum unacknowledged", format: wholeNumber() },
  {
    field: "inactive_threshold",
    label: "Delete when idle for",
    format: DURATION,
    placeholder: "Never, or 7d",
  },
  {
    field: "deliver_subject",
    label: "Push to subject",
    format: TEXT,
    placeholder: "None: clients pull",
  },
];
const DEFAULTS = { deliver_policy: '"all"', ack_policy: '"explicit"' };

function StreamField() {
  const { data = [] } = useLoad(listStreams, []);
  return (
    <>
      <Field label="Stream">
        <input name="stream" list="streams" autocomplete="off" required />
      </Field>
      <datalist id="streams">
        {data.map(({ name }) => (
          <option value={name} />
        ))}
      </datalist>
    </>
  );
}

export function CreateConsumer({ of = "" }: { of?: string }) {
  const { form, read } = useSettings(SETTINGS, DEFAULTS, "create");
  async function submit({ name = "", stream = of }: Fields) {
    const config = { ...read(), durable_name: JSON.stringify(name) };
    const told = await createNew(name, `CONSUMER.INFO.${stream}.${name}`, NO_CONSUMER, () =>
      putConsumer(stream, name, "create", config),
    );
    go(hrefWith({ item: `${stream}.${name}` }));
    return told;
  }
  return (
    <Dialog title="New consumer" action="Create" onSubmit={submit}>
      {!of && <StreamField />}
      <Field label="Name" hint="Letters, digits, - and _">
        <input name="name" pattern="[\w\-]+" autocomplete="off" required />
      </Field>
      {form}
    </Dialog>
  );
}

function Configure({ consumer, config }: { consumer: Consumer; config: Members }) {
  const { form, read } = useSettings(SETTINGS, config, "edit");
  async function submit() {
    const merged = mergeEdit(config, read(), await consumerConfig(consumer));
    await putConsumer(consumer.stream_name, consumer.name, "update", merged);
    return `Saved ${consumer.name}.`;
  }
  return (
    <Dialog title={`Configure ${consumer.name}`} action="Save" onSubmit={submit}>
      {form}
    </Dialog>
  );
}

export function configureConsumer(consumer: Consumer): void {
  consumerConfig(consumer).then(
    (config) => show(<Configure consumer={consumer} config={config} />),
    (error) => toast(errorText(error)),
  );
}
