// A stream's messages: the newest as they come, or those from a sequence or a time on.
import { excerpt } from "../../lib/bytes";
import { useLoad } from "../../lib/load";
import { amend, go, hrefWith, type Route } from "../../lib/route";
import { patternFor } from "../../lib/search";
import { getMessage, type Message, newestOf, oldestOf } from "../../server/messages";
import { deleteMessage, type Stream } from "../../server/streams";
import { DeleteDialog, type Target } from "../../ui/deletion";
import { show } from "../../ui/dialog";
import { Input, TimeInput } from "../../ui/inputs";
import { Badge, Detail, Facts, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { Table } from "../../ui/table";
import type { TabProps } from "../kind";
import { Content } from "../messaging/content";

const ROWS = 20;
const NEWEST = { from: "", before: "", at: "" };

/** In the order of reading: forward from a start, else backward. */
async function loadPage(
  { config, state }: Stream,
  { filter = "", from, before, at }: Route,
): Promise<Message[]> {
  const range = {
    stream: config.name,
    filter: patternFor(filter),
    first: state.first_seq,
    last: state.last_seq,
  };
  if (!from && !at) return newestOf(before ? { ...range, last: Number(before) - 1 } : range, ROWS);
  const first = at ? (await getMessage(config.name, { start_time: at }))?.seq : Number(from);
  return first === undefined ? [] : oldestOf({ ...range, first, last: Infinity }, ROWS);
}

const allowsDelete = ({ config }: Stream) => !config.deny_delete && !config.sealed;

function targetsOf({ config }: Stream, { seq, subject }: Message): Target[] {
  return [{ name: `${seq} ${subject}`, remove: () => deleteMessage(config.name, seq) }];
}

function MessageDetail({ stream, seq }: { stream: Stream; seq: number }) {
  const loaded = useLoad(() => getMessage(stream.config.name, { seq }), [seq]);
  const targets = loaded.data && allowsDelete(stream) && targetsOf(stream, loaded.data);
  const close = () => amend({ item: "" });
  return (
    <Detail
      title={`Message ${seq}`}
      actions={
        targets && (
          <button
            class="danger"
            onClick={() => show(<DeleteDialog noun="message" targets={targets} onDone={close} />)}
          >
            Delete
          </button>
        )
      }
    >
      <Await of={loaded}>
        {(message) =>
          message ? (
            <>
              <Facts
                of={[
                  ["Subject", <span class="mono">{message.subject}</span>],
                  ["Stored", <Time of={message.time} />],
                ]}
              />
              <Content {...message} />
            </>
          ) : (
            <Empty title="The stream does not have this message" />
          )
        }
      </Await>
    </Detail>
  );
}

export function Messages({ stream, at: route }: TabProps) {
  const { filter = "", from = "", at = "", before, item } = route;
  const { state } = stream;
  const isLive = !from && !at && !before;
  const loaded = useLoad(() => loadPage(stream, route), [filter, from, at, before], {
    version: isLive && `${state.last_seq} ${state.messages}`,
  });
  const seqs = loaded.data?.map(({ seq }) => seq) ?? [];
  const [low, high] = [Math.min(...seqs), Math.max(...seqs)];
  const pageButton = (title: string, isPossible: boolean, place: Partial<Route>) => (
    <button
      aria-disabled={!isPossible}
      onClick={() => isPossible && go(hrefWith({ ...NEWEST, ...place }))}
    >
      {title}
    </button>
  );
  return (
    <>
      <div class="row tools">
        <Input
          label="Filter by subject"
          placeholder="A subject, or orders.*.paid"
          value={filter}
          onChange={(filter) => amend({ filter })}
        />
        <Input
          type="number"
          label="From sequence"
          value={from}
          onChange={(from) => amend({ ...NEWEST, from })}
        />
        <TimeInput label="From time" value={at} onChange={(at) => amend({ ...NEWEST, at })} />
      </div>
      <div class="split">
        <div class="card">
          <header class="row spread">
            {isLive ? (
              <Badge tone="good">live</Badge>
            ) : (
              <span class="muted">{before ? "Newest" : "Oldest"} first</span>
            )}
            <div class="row">
              {pageButton("Older", seqs.length > 0 && low > state.first_seq, {
                before: String(low),
              })}
              {pageButton("Newer", !isLive && seqs.length > 0 && high < state.last_seq, {
                from: String(high + 1),
              })}
              {isLive
                ? pageButton("Hold", seqs.length > 0, { before: String(high + 1) })
                : pageButton("Live", true, {})}
            </div>
          </header>
          <Await of={loaded}>
            {(rows) =>
              rows.length ? (
                <Table
                  label="Messages"
                  rows={rows}
                  id={({ seq }) => seq}
                  deletion={
                    allowsDelete(stream) && {
                      noun: "message",
                      nameOf: ({ seq }) => String(seq),
                      targetsOf: (row) => targetsOf(stream, row),
                    }
                  }
                  link={({ seq }) => hrefWith({ item: String(seq) })}
                  isChosen={({ seq }) => String(seq) === item}
                  columns={[
                    ["Sequence", ({ seq }) => seq],
                    ["Subject", ({ subject }) => subject, "grow mono"],
                    ["Data", ({ data }) => excerpt(data), "grow wide mono muted"],
                    ["Stored", ({ time }) => <Time of={time} />, "wider muted"],
                  ]}
                />
              ) : (
                <Empty
                  icon="streams"
                  title={state.messages ? "No message matches" : "The stream is empty"}
                >
                  {filter && "Type a whole subject, its first parts with their dot, or a pattern."}
                </Empty>
              )
            }
          </Await>
        </div>
        {item && <MessageDetail stream={stream} seq={Number(item)} />}
      </div>
    </>
  );
}
