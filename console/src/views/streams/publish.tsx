// The form that publishes one message to a stream.
import { useState } from "preact/hooks";
import { matches } from "../../lib/subject";
import { publish, send } from "../../server/api";
import { typedHeaders } from "../../server/messages";
import type { Stream } from "../../server/streams";
import { Dialog, type Fields } from "../../ui/dialog";
import { bytesOf, draftOf, Editor } from "../../ui/editor";
import { Field } from "../../ui/inputs";

export function Publish({ stream: { config } }: { stream: Stream }) {
  const [draft, setDraft] = useState(() => draftOf());

  async function submit({ subject = "", headers = "" }: Fields) {
    if (!config.subjects.some((pattern) => matches(pattern, subject)))
      throw new Error(`${config.name} does not take the subject "${subject}".`);
    const ack = await (config.no_ack ? send : publish)(
      subject,
      bytesOf(draft),
      typedHeaders(headers),
    );
    if (!ack?.seq) return "Sent, without an acknowledgement from the stream.";
    return ack.duplicate
      ? `Not stored: it is a duplicate of sequence ${ack.seq}.`
      : `Stored as sequence ${ack.seq}.`;
  }

  return (
    <Dialog title={`Publish to ${config.name}`} action="Publish" onSubmit={submit}>
      <Field label="Subject" hint={`The stream takes ${config.subjects.join(", ")}`}>
        <input name="subject" defaultValue={config.subjects[0]?.replace(/[*>].*/, "")} required />
      </Field>
      <Editor label="Data" draft={draft} onChange={setDraft} />
      <Field label="Headers">
        <textarea name="headers" rows={2} placeholder="Name: value" />
      </Field>
    </Dialog>
  );
}
