// The subjects that have messages in a stream.
import { useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { href } from "../../lib/route";
import { searchesFor } from "../../lib/search";
import { findKeys } from "../../server/keys";
import { Input } from "../../ui/inputs";
import { Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { PAGE_ROWS, Pager, Table, usePages } from "../../ui/table";
import type { TabProps } from "../kind";

export function Subjects({ name, stream: { state } }: TabProps) {
  const [filter, setFilter] = useState("");
  const pages = usePages<string>([filter]);
  const query = { deleted: true, after: pages.start, limit: PAGE_ROWS };
  const loaded = useLoad(() => findKeys(name, searchesFor(filter, ""), query), [filter, query], {
    version: filter || `${state.last_seq} ${state.messages}`,
  });
  return (
    <div class="card">
      <header class="row">
        <Input label="Filter subjects" value={filter} onChange={setFilter} />
      </header>
      <Await of={loaded}>
        {({ keys }) =>
          keys.length ? (
            <Table
              label="Subjects"
              rows={keys}
              id={({ key }) => key}
              link={({ key }) => href({ view: "streams", name, filter: key })}
              columns={[
                ["Subject", ({ key }) => key, "grow mono"],
                ["Last sequence", ({ seq }) => seq, "number"],
                ["Last message", ({ time }) => time && <Time of={time} />, "wide muted"],
              ]}
            />
          ) : (
            <Empty icon="streams" title={filter ? "No subject matches" : "The stream is empty"} />
          )
        }
      </Await>
      <Pager pages={pages} next={loaded.data?.last} />
    </div>
  );
}
