// One bucket, object store or stream: its heading and its tabs.
import { useCell } from "../lib/cell";
import { useLoad } from "../lib/load";
import { go, href, type Route } from "../lib/route";
import { diagnosis, troubleOf } from "../server/cluster";
import { deleteStream, getStream, hasFigures, isOpen } from "../server/streams";
import { Dialog, type Fields, show } from "../ui/dialog";
import { Field } from "../ui/inputs";
import { Heading } from "../ui/parts";
import { Await } from "../ui/states";
import { ReadOnlyNotice } from "./access";
import { TroubleNotice } from "./cluster/trouble";
import type { Kind } from "./kind";
import { configure } from "./kind-forms";
import { Details } from "./streams/details";
import { PublicBadge } from "./objects/policy";

function Delete({ kind, name }: { kind: Kind; name: string }) {
  async function submit({ typed }: Fields) {
    if (typed !== name) throw new Error(`Type ${name} to confirm.`);
    await deleteStream(kind.prefix + name);
    go(href({ view: kind.view }));
    return `Deleted ${name}.`;
  }
  return (
    <Dialog title={`Delete ${name}?`} action="Delete" isDangerous onSubmit={submit}>
      <p>This removes the {kind.noun} with all its data and consumers. It cannot be undone.</p>
      <Field label="Type its name">
        <input name="typed" autocomplete="off" />
      </Field>
    </Dialog>
  );
}

export function KindPage({ kind, name, at }: { kind: Kind; name: string; at: Route }) {
  const loaded = useLoad(() => getStream(kind.prefix + name, at.account), [at.account], {
    everyMs: 1000,
  });
  const stream = loaded.data;
  useCell(diagnosis);
  const trouble =
    stream || loaded.error ? troubleOf(kind.prefix + name, stream, at.account) : undefined;
  const tabs = Object.entries({ ...(isOpen() && kind.tabs), Details });
  const [tab, Tab] = tabs.find(([title]) => title === at.tab) ?? tabs[0]!;
  return (
    <>
      <Heading
        title={name}
        parent={<a href={href({ view: kind.view })}>{kind.title}</a>}
        actions={
          stream &&
          isOpen() && (
            <>
              {!stream.config.sealed && (
                <button onClick={() => configure(kind, name)}>Configure</button>
              )}
              <kind.Actions stream={stream} name={name} at={at} />
            </>
          )
        }
      >
        {stream && <PublicBadge of={stream} />}{" "}
        {stream && hasFigures(trouble) && kind.summary(stream)}
      </Heading>
      {trouble && <TroubleNotice of={trouble} />}
      <ReadOnlyNotice />
      {isOpen() && (
        <nav class="tabs" aria-label="Tabs">
          {tabs.map(([title]) => (
            <a
              href={href({ view: kind.view, name, tab: title })}
              aria-current={title === tab ? "page" : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
      )}
      <Await of={loaded}>
        {(stream) => <Tab key={stream.created} stream={stream} name={name} at={at} />}
      </Await>
      {stream && isOpen() && Tab === Details && (
        <p>
          <button class="danger" onClick={() => show(<Delete kind={kind} name={name} />)}>
            Delete {kind.noun}
          </button>
        </p>
      )}
    </>
  );
}
