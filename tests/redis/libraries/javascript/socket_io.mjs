// socket.io's adapter joins three chat servers, each on a server of its own.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { createClient } from "redis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { listen, urls } from "./settings.mjs";

const next = (emitter, event) => new Promise((resolve) => emitter.once(event, resolve));

async function chat(url, at) {
  const publisher = await createClient({ url }).connect();
  const subscriber = await publisher.duplicate().connect();
  const http = createServer();
  const server = new Server(http, { adapter: createAdapter(publisher, subscriber) });
  await subscriber.ping(); // The adapter does not wait for its subscriptions.
  server.on("who", (answer) => answer(at));
  const browser = io(await listen(http));
  const heard = [];
  browser.on("line", (line) => heard.push(line)).on("poll", (answer) => answer(at));
  const [socket] = await Promise.all([next(server, "connection"), next(browser, "connect")]);
  return { server, socket, browser, heard };
}

const chats = await Promise.all(urls.map(chat));
const [one, two, three] = chats;
for (const { server } of chats) assert.equal(await server.of("/").adapter.serverCount(), 3);

two.socket.join("staff");
const ends = chats.map(({ browser }) => next(browser, "end"));
const lines = Array.from({ length: 50 }, (_, n) => `line ${n}`);
const picture = Buffer.from([0, 13, 10, 255]);
for (const line of lines) one.server.emit("line", line);
one.server.to("staff").emit("line", picture);
one.server.emit("end");
await Promise.all(ends);
assert.deepEqual(chats.map(({ heard }) => heard), [lines, [...lines, picture], lines]);

const ids = (sockets) => sockets.map(({ id }) => id).sort();
assert.deepEqual(ids(await three.server.fetchSockets()), ids(chats.map(({ socket }) => socket)));
assert.deepEqual(ids(await one.server.in("staff").fetchSockets()), [two.socket.id]);
assert.deepEqual((await two.server.serverSideEmitWithAck("who")).sort(), [0, 2]);
assert.deepEqual((await three.server.timeout(60_000).emitWithAck("poll")).sort(), [0, 1, 2]);

const dismissed = next(two.browser, "disconnect");
three.server.in("staff").disconnectSockets();
assert.equal(await dismissed, "io server disconnect");
process.exit(0);
