// The question before a purge.
import { plural } from "../../lib/format";
import { patternFor } from "../../lib/search";
import { purge, type Stream } from "../../server/streams";
import { Dialog, type Fields } from "../../ui/dialog";
import { Field } from "../../ui/inputs";

export function Purge({ stream: { config, state }, filter }: { stream: Stream; filter?: string }) {
  async function submit({ subject, keep }: Fields) {
    const { purged } = await purge(config.name, {
      filter: subject ? patternFor(subject) : undefined,
      keep: Number(keep) || undefined,
    });
    if (!purged) throw new Error("No message matches, so nothing was purged.");
    return `Purged ${plural(purged, "message")}.`;
  }
  return (
    <Dialog title={`Purge ${config.name}?`} action="Purge" isDangerous onSubmit={submit}>
      <p>
        The stream has {plural(state.messages, "message")}. A purge removes all of them unless you
        narrow it below. It cannot be undone.
      </p>
      <Field label="Only this subject" hint="As in the list, a last dot means all subjects below.">
        <input name="subject" defaultValue={filter} placeholder="All subjects" />
      </Field>
      <Field label="Keep the newest">
        <input name="keep" type="number" min={0} placeholder="0" />
      </Field>
    </Dialog>
  );
}
