// All buckets, object stores or streams, and the form for a new one.
import { size } from "../lib/format";
import { LastingError, useLoad } from "../lib/load";
import { amend, go, href, type Route } from "../lib/route";
import { samples } from "../server/samples";
import { createStream, isOpen, listStreams, type Stream } from "../server/streams";
import { Dialog, type Fields, show } from "../ui/dialog";
import { Field, Input } from "../ui/inputs";
import { Badge, Heading, Meter, Time } from "../ui/parts";
import { Await, Empty } from "../ui/states";
import { PagedTable } from "../ui/table";
import { ReadOnlyNotice } from "./access";
import type { Kind } from "./kind";

function Create({ kind }: { kind: Kind }) {
  async function submit({ name = "", replicas = "1", ...fields }: Fields) {
    await createStream({
      name: kind.prefix + name,
      num_replicas: Number(replicas),
      ...kind.config(name, fields),
    });
    go(href({ view: kind.view, name }));
    return `Created ${name}.`;
  }
  return (
    <Dialog title={`New ${kind.noun}`} action="Create" onSubmit={submit}>
      <Field label="Name" hint="Letters, digits, - and _">
        <input name="name" pattern="[\w\-]+" autocomplete="off" required />
      </Field>
      {kind.fields?.()}
      {samples.value.at(-1)?.varz.cluster.name && (
        <Field label="Replicas">
          <input name="replicas" type="number" min={1} max={5} defaultValue="3" required />
        </Field>
      )}
    </Dialog>
  );
}

/** By the limit that is nearest. */
function fullness({ config, state }: Stream) {
  const limits = [
    [state.bytes, config.max_bytes],
    [state.messages, config.max_msgs],
  ] as const;
  const shares = limits.filter(([, max]) => max > 0).map(([used, max]) => used / max);
  return shares.length ? <Meter label="Full" share={Math.max(...shares)} /> : "no limit";
}

export function KindList({ kind, at: { filter = "" } }: { kind: Kind; at: Route }) {
  const loaded = useLoad(listStreams, [], { everyMs: 2000 });
  const nameOf = ({ config }: Stream) => config.name.slice(kind.prefix.length);
  const all =
    loaded.data?.filter(
      ({ config }) => (/^(KV|OBJ)_(?=.)/.exec(config.name)?.[0] ?? "") === kind.prefix,
    ) ?? [];
  const rows = all.filter((stream) => nameOf(stream).toLowerCase().includes(filter.toLowerCase()));
  return (
    <>
      <Heading
        title={kind.title}
        actions={
          isOpen() && (
            <button class="primary" onClick={() => show(<Create kind={kind} />)}>
              New {kind.noun}
            </button>
          )
        }
      >
        {kind.purpose}
      </Heading>
      <ReadOnlyNotice />
      <div class="card">
        <header class="row">
          <Input label="Filter by name" value={filter} onChange={(filter) => amend({ filter })} />
        </header>
        <Await of={loaded}>
          {() =>
            rows.length ? (
              <PagedTable
                key={filter}
                label={kind.title}
                rows={rows}
                id={({ account, config }) => `${account} ${config.name}`}
                link={(stream) =>
                  href({ view: kind.view, name: nameOf(stream), account: stream.account })
                }
                columns={[
                  [
                    "Name",
                    (stream) => (
                      <>
                        {nameOf(stream)} {stream.account && <Badge>{stream.account}</Badge>}
                      </>
                    ),
                    "grow",
                  ],
                  ...kind.columns,
                  ["Size", ({ state }) => size(state.bytes), "number"],
                  ["Full", fullness, "wide muted"],
                  [
                    "Last write",
                    ({ state }) => (state.last_seq ? <Time of={state.last_ts} /> : "never"),
                    "wide muted",
                  ],
                ]}
              />
            ) : all.length ? (
              <Empty title="No name matches" />
            ) : (
              <Empty icon={kind.view} title={`No ${kind.noun}s yet`}>
                Those that you or any client create appear here.
              </Empty>
            )
          }
        </Await>
        {loaded.error instanceof LastingError && (
          <Empty title="Type a whole name above to open it">
            {filter && <a href={href({ view: kind.view, name: filter })}>Open {filter}</a>}
          </Empty>
        )}
      </div>
    </>
  );
}
