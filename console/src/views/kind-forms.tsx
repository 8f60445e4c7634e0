// The forms that create and configure a bucket, object store or stream.
import { errorText } from "../lib/format";
import { type Members, membersOf } from "../lib/json";
import { go, href } from "../lib/route";
import { createNew, NO_STREAM } from "../server/api";
import { createStream, streamConfig, updateStream } from "../server/streams";
import { Dialog, type Fields, show } from "../ui/dialog";
import { Field } from "../ui/inputs";
import { useSettings } from "../ui/settings";
import { toast } from "../ui/toast";
import type { Kind } from "./kind";
import { isClustered } from "./stream-settings";

export function Create({ kind }: { kind: Kind }) {
  const defaults = JSON.stringify({ ...kind.defaults, num_replicas: isClustered() ? 3 : 1 });
  const { form, read } = useSettings(kind.settings, membersOf(defaults), "create");
  async function submit({ name = "" }: Fields) {
    const config = read();
    if (kind.subjects && !config.mirror) config.subjects = JSON.stringify(kind.subjects(name));
    const stream = kind.prefix + name;
    const told = await createNew(name, `STREAM.INFO.${stream}`, NO_STREAM, () =>
      createStream(stream, config),
    );
    go(href({ view: kind.view, name }));
    return told;
  }
  return (
    <Dialog title={`New ${kind.noun}`} action="Create" onSubmit={submit}>
      <Field label="Name" hint="Letters, digits, - and _">
        <input name="name" pattern="[\w\-]+" autocomplete="off" required />
      </Field>
      {form}
    </Dialog>
  );
}

function Configure({ kind, name, config }: { kind: Kind; name: string; config: Members }) {
  const { form, read } = useSettings(kind.settings, config, "edit");
  async function submit() {
    await updateStream(kind.prefix + name, config, read());
    return `Saved ${name}.`;
  }
  return (
    <Dialog title={`Configure ${name}`} action="Save" onSubmit={submit}>
      {form}
      <p class="notice warn">
        Data that the new limits or retention do not allow is removed at once.
      </p>
    </Dialog>
  );
}

export function configure(kind: Kind, name: string): void {
  streamConfig(kind.prefix + name).then(
    (config) => show(<Configure kind={kind} name={name} config={config} />),
    (error) => toast(errorText(error)),
  );
}
