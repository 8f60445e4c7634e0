// Who is connected, and why others were disconnected.
import { useState } from "preact/hooks";
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { amend, hrefWith, type Route } from "../../lib/route";
import { type Client, type ClientQuery, listClients, SCOPES } from "../../server/clients";
import { isOpen } from "../../server/streams";
import { Input, Segments } from "../../ui/inputs";
import { Detail, Facts, Heading, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { type Column, numberColumn, PagedTable, textColumn } from "../../ui/table";

const CLIENTS_AT_ONCE = 1000;
const FRESHNESS = { everyMs: 3000 };

const idOf = ({ server, cid }: Client) => `${server} ${cid}`;
const nameOf = ({ name, mqtt_client, type, cid }: Client) =>
  name ||
  mqtt_client ||
  `${type === "s3" ? "S3 client" : type === "redis" ? "Redis client" : "Client"} ${cid}`;
const addressOf = ({ ip = "", port }: Client) =>
  ip && `${ip.includes(":") ? `[${ip}]` : ip}:${port}`;

const IDENTITY: Column<Client>[] = [
  textColumn("Name", nameOf, "grow"),
  textColumn("Server", ({ server }) => server, "grow wide muted"),
  textColumn("Address", addressOf, "wider mono muted"),
];
const OPEN: Column<Client>[] = [
  numberColumn("Subscriptions", (client) => client.subscriptions),
  numberColumn("Sent", (client) => client.in_msgs, "wider"),
  numberColumn("Received", (client) => client.out_msgs, "wider"),
  numberColumn("Pending", (client) => client.pending_bytes, "wider", size),
];
const CLOSED: Column<Client>[] = [
  textColumn("Reason", ({ reason = "" }) => reason, "grow wrap"),
  ["Closed at", ({ stop = "" }) => <Time of={stop} />, "wider muted", ({ stop = "" }) => stop],
];

function ClientDetail({ client, query }: { client: Client; query: ClientQuery }) {
  const loaded = useLoad(() => listClients({ ...query, cid: client.cid }), [query], FRESHNESS);
  const isS3 = client.type === "s3";
  return (
    <Detail title={nameOf(client)}>
      <Facts
        of={[
          ["Server", client.server],
          ["Address", addressOf(client)],
          ["Account", client.account],
          ["User", client.authorized_user],
          ["Library", client.lang && `${client.lang} ${client.version ?? ""}`],
          ["TLS", client.tls_version],
          ["Connected", <Time of={client.start} />],
          ["Closed", client.stop && <Time of={client.stop} />],
          ["Reason", client.reason],
          ["Idle", client.idle],
          ["Round trip", client.rtt],
          [
            "Sent",
            `${plural(client.in_msgs, isS3 ? "request" : "message")}, ${size(client.in_bytes)}`,
          ],
          [
            "Received",
            `${plural(client.out_msgs, isS3 ? "response" : "message")}, ${size(client.out_bytes)}`,
          ],
          ["Pending", size(client.pending_bytes)],
        ]}
      />
      <h3>Subscriptions</h3>
      <Await of={loaded}>
        {({ clients }) => (
          <pre role="group" aria-label="Subscriptions">
            {clients
              .find((other) => idOf(other) === idOf(client))
              ?.subscriptions_list?.join("\n") ?? "–"}
          </pre>
        )}
      </Await>
    </Detail>
  );
}

export function Clients({ at: { filter = "", tab, item } }: { at: Route }) {
  const [limit, setLimit] = useState(CLIENTS_AT_ONCE);
  const [isClosed, setClosed] = useState(false);
  const scope = isOpen() && tab !== "This server" ? "My account" : "This server";
  const query: ClientQuery = { scope, isClosed, limit };
  const loaded = useLoad(() => listClients(query), [query], FRESHNESS);
  const { clients = [], servers, hasMore } = loaded.data ?? {};
  const rows = clients.filter((client) =>
    [nameOf(client), addressOf(client), client.server, client.authorized_user, client.account].some(
      (text) => text?.toLowerCase().includes(filter.toLowerCase()),
    ),
  );
  const chosen = clients.find((client) => idOf(client) === item);
  return (
    <>
      <Heading title="Clients">
        {servers && `${plural(clients.length, "connection")} on ${servers.join(", ")}`}
      </Heading>
      <div class="row tools">
        <Input
          label="Filter clients"
          placeholder="Name, address, server, user or account"
          value={filter}
          onChange={(filter) => amend({ filter })}
        />
        {isOpen() && (
          <Segments
            label="Clients of"
            options={SCOPES}
            value={scope}
            onChange={(tab) => amend({ tab })}
          />
        )}
        <Segments
          label="State"
          options={["Open", "Closed"]}
          value={isClosed ? "Closed" : "Open"}
          onChange={(state) => setClosed(state === "Closed")}
        />
      </div>
      {hasMore && (
        <div class="notice">
          <p>The list and its filter cover {count(limit)} connections of each server so far.</p>
          <button onClick={() => setLimit(4 * limit)}>Load more</button>
        </div>
      )}
      <div class="split">
        <div class="card">
          <Await of={loaded}>
            {() =>
              rows.length ? (
                <PagedTable
                  key={filter}
                  label="Clients"
                  rows={rows}
                  id={idOf}
                  link={(row) => hrefWith({ item: idOf(row) })}
                  isChosen={(row) => row === chosen}
                  columns={[...IDENTITY, ...(isClosed ? CLOSED : OPEN)]}
                />
              ) : (
                <Empty icon="clients" title={filter ? "No client matches" : "No connections"} />
              )
            }
          </Await>
        </div>
        {chosen && <ClientDetail key={item} client={chosen} query={query} />}
      </div>
    </>
  );
}
