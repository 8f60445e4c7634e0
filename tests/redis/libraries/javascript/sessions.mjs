// express-session with connect-redis, in an application for each server.
import assert from "node:assert/strict";
import { createServer } from "node:http";
import { RedisStore } from "connect-redis";
import express from "express";
import session from "express-session";
import { createClient } from "redis";
import { listen, urls } from "./settings.mjs";

async function application(url) {
  const client = await createClient({ url }).connect();
  const store = new RedisStore({ client });
  const app = express()
    .use(session({ store, secret: "only for this test", resave: false, saveUninitialized: false }))
    .get("/visit", (request, response) => response.json((request.session.visits = (request.session.visits ?? 0) + 1)))
    .get("/look", (request, response) => response.json(request.session.visits ?? 0))
    .get("/logout", (request, response, next) => request.session.destroy((error) => (error ? next(error) : response.json(0))));
  return { client, store, address: await listen(createServer(app)) };
}

function browser() {
  let cookie = "";
  return async (app, page) => {
    const response = await fetch(app.address + page, { headers: { cookie } });
    assert.equal(response.status, 200);
    cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
    return response.json();
  };
}

const [one, two, three] = await Promise.all(urls.map(application));
const [ann, bob] = [browser(), browser()];
assert.deepEqual([await ann(one, "/visit"), await ann(two, "/visit"), await ann(three, "/visit")], [1, 2, 3]);

// A request that changes nothing renews the session.
const [id] = await two.store.ids();
assert.equal(await one.client.expire(`sess:${id}`, 3600), 1);
assert.equal(await ann(three, "/look"), 3);
assert.ok((await one.client.ttl(`sess:${id}`)) > 3600);

assert.equal(await bob(two, "/visit"), 1);
assert.deepEqual((await three.store.all()).map((stored) => stored.visits).sort(), [1, 3]);
await ann(one, "/logout");
assert.deepEqual([await ann(two, "/look"), await bob(three, "/look"), await two.store.length()], [0, 1, 1]);
await one.store.clear();
assert.equal(await bob(three, "/look"), 0);
process.exit(0);
