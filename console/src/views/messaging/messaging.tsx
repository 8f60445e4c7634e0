// Core NATS: subscribe, publish and request.
import type { Msg } from "@nats-io/nats-core";
import { useState } from "preact/hooks";
import { excerpt } from "../../lib/bytes";
import { duration } from "../../lib/format";
import type { Route } from "../../lib/route";
import { isPattern, whyNoPattern } from "../../lib/subject";
import { parseTime } from "../../lib/units";
import { askService, send } from "../../server/api";
import { headersOf, typedHeaders } from "../../server/messages";
import { isOpen } from "../../server/streams";
import { AmountField } from "../../ui/amount";
import { Dialog, type Fields, show } from "../../ui/dialog";
import { bytesOf, draftOf, Editor } from "../../ui/editor";
import { Field } from "../../ui/inputs";
import { Heading } from "../../ui/parts";
import { Empty, Failure } from "../../ui/states";
import { ReadOnlyNotice } from "../access";
import { Content } from "./content";
import { Feed } from "./feed";

const reveal = (element: Element | null) => element?.scrollIntoView({ block: "nearest" });

function Send({ action }: { action: "Publish" | "Request" }) {
  const [draft, setDraft] = useState(() => draftOf());
  const [reply, setReply] = useState<{ msg: Msg; ms: number }>();

  async function submit({ subject = "", headers = "", timeout = "" }: Fields) {
    const message = [subject, bytesOf(draft), typedHeaders(headers)] as const;
    if (action === "Publish") return send(...message).then(() => `Published to ${subject}.`);
    setReply(undefined);
    const began = performance.now();
    const msg = await askService(...message, parseTime(timeout) / 1e6);
    setReply({ msg, ms: performance.now() - began });
    return null;
  }

  return (
    <Dialog title={action} action="Send" onSubmit={submit}>
      <div class="pair">
        <Field label="Subject">
          <input name="subject" required />
        </Field>
        {action === "Request" && (
          <AmountField label="Timeout" name="timeout" initial="5s" required />
        )}
      </div>
      <Editor label="Data" draft={draft} onChange={setDraft} />
      <Field label="Headers">
        <textarea name="headers" rows={2} placeholder="Name: value" />
      </Field>
      {reply && (
        <div class="stack tight" ref={reveal}>
          <h3>Reply after {duration(reply.ms * 1e6)}</h3>
          <Content label="Reply" data={reply.msg.data} headers={headersOf(reply.msg)} />
        </div>
      )}
    </Dialog>
  );
}

/** The subjects are not in the URL: others notice a subscriber, so a link must not start one. */
function Subscribe({ item }: { item?: string }) {
  const [typed, setTyped] = useState("");
  const [subjects, setSubjects] = useState<string[]>([]);
  const wrong = subjects.find((subject) => !isPattern(subject));
  function submit(event: SubmitEvent) {
    event.preventDefault();
    setSubjects(typed.match(/\S+/g) ?? []);
  }
  return (
    <>
      <form class="row tools" spellcheck={false} autocapitalize="off" onSubmit={submit}>
        <input
          type="search"
          aria-label="Subjects"
          placeholder="orders.> users.*.login"
          value={typed}
          onInput={(event) => setTyped(event.currentTarget.value)}
        />
        <button class="primary">Subscribe</button>
      </form>
      {wrong ? (
        <Failure error={whyNoPattern(wrong)} />
      ) : subjects.length ? (
        <Feed
          key={subjects}
          subjects={subjects}
          noun="message"
          item={item}
          columns={[
            ["Subject", ({ subject }) => subject, "grow wrap mono"],
            ["Data", ({ data }) => excerpt(data), "grow mono muted"],
          ]}
        />
      ) : (
        <Empty icon="messaging" title="Subscribe to a subject">
          Its messages appear here as they are published.
        </Empty>
      )}
    </>
  );
}

export function Messaging({ at }: { at: Route }) {
  const buttons = (["Publish", "Request"] as const).map((action) => (
    <button onClick={() => show(<Send action={action} />)}>{action}</button>
  ));
  return (
    <>
      <Heading title="Messaging" actions={isOpen() && buttons}>
        Subscribe, publish and request on any subject
      </Heading>
      {isOpen() ? <Subscribe item={at.item} /> : <ReadOnlyNotice />}
    </>
  );
}
