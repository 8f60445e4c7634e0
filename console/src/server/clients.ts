// Client connections: those of the user's account on all servers, or all those of this server.
import { ApiError, explain } from "./api";
import { page, type Pages } from "./monitoring";
import { connection } from "./session";

const SUBJECT = "$SYS.REQ.ACCOUNT.PING.CONNZ";
const ANSWERS_MS = 1000; // nobody knows how many servers will answer

export const SCOPES = ["My account", "This server"] as const;

export interface ClientQuery {
  scope: (typeof SCOPES)[number];
  isClosed: boolean;
  /** For each server. */
  limit: number;
  /** Only the connections of this number, with their subscriptions. */
  cid?: number;
}

type Answer = {
  server: { name: string };
  data: Pages["connz"];
  error?: { code: number; description: string };
};
export type Client = NonNullable<Pages["connz"]["connections"]>[number] & { server: string };

async function askMonitoring({ isClosed, limit, cid }: ClientQuery): Promise<Answer[]> {
  const query = `?auth=1&limit=${limit}&state=${isClosed ? "closed" : "open"}`;
  const [varz, data] = await Promise.all([
    page("varz"),
    page("connz", cid ? `${query}&subs=1&cid=${cid}` : query),
  ]);
  return [{ server: { name: varz.server_name }, data }];
}

async function askServers({ isClosed, limit, cid }: ClientQuery): Promise<Answer[]> {
  const body = JSON.stringify({
    auth: true,
    limit,
    state: Number(isClosed),
    cid,
    subscriptions: !!cid,
  });
  const answers: Answer[] = [];
  try {
    const replies = await connection().requestMany(SUBJECT, body, {
      strategy: "timer",
      maxWait: ANSWERS_MS,
    });
    for await (const reply of replies) answers.push(reply.json());
  } catch (error) {
    throw explain(error, SUBJECT);
  }
  const error = answers.find(({ error }) => error)?.error;
  if (error) throw new ApiError(error.code, error.description);
  if (!answers.length) throw new Error(`No server answered at ${SUBJECT}.`);
  return answers.sort((a, b) => a.server.name.localeCompare(b.server.name));
}

export async function listClients(query: ClientQuery) {
  const answers = await (query.scope === "My account" ? askServers : askMonitoring)(query);
  return {
    servers: answers.map(({ server }) => server.name),
    hasMore: answers.some(({ data }) => data.total > query.limit),
    clients: answers.flatMap(({ server, data }) =>
      (data.connections ?? []).map((client): Client => ({ ...client, server: server.name })),
    ),
  };
}
