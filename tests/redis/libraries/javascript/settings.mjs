// What lib/resp/programs.py passes to each program. The CA is in NODE_EXTRA_CA_CERTS.
import { once } from "node:events";

export const urls = process.env.REDIS_URLS.split(" ");

// The server listens on a free port, and this returns its URL.
export async function listen(server) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  return `http://127.0.0.1:${server.address().port}`;
}
