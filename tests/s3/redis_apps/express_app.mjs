// A site with logins, on Redis if REDIS_URL is set. printed.mjs is the code of examples/README.md.
import assert from "node:assert/strict";
import { promisify } from "node:util";
import express from "express";
import session from "express-session";

let store;
if (process.env.REDIS_URL) {
  const { RedisStore } = await import("connect-redis");
  const { createClient } = await import("redis");
  store = new RedisStore({ client: await createClient({ url: process.env.REDIS_URL }).connect() });
} else {
  ({ store } = await import("./printed.mjs"));
  store.bucket.timeout = Number(process.env.HANG_S);
}

if (process.env.CHECK_STORE) {
  await store.bucket.set("sessions", "of no store");
  await store.set("a.b", { cookie: {}, user: "grace" });
  assert.deepEqual((await store.all()).map(({ user }) => user).sort(), ["ada", "grace"]);
  assert((await store.ids()).includes("a.b"));
  const beforeLogout = await promisify(store.load).call(store, "a.b");
  await store.destroy("a.b");
  await store.touch("a.b", beforeLogout);
  await store.set("a.b", beforeLogout);
  assert.equal(await store.get("a.b"), null);
  assert.equal(await store.length(), 1);
}

const app = express();
app.use(session({ store, secret: "test", resave: false, saveUninitialized: false }));
app.get("/login/:age", (request, response) => {
  request.session.user = "ada";
  request.session.cookie.maxAge = request.params.age * 1000;
  response.send(`sess:${request.sessionID}`);
});
app.get("/me", (request, response) => response.send(request.session.user ?? "nobody"));
app.get("/logout", (request, response, next) => {
  request.session.destroy((error) => (error ? next(error) : response.end()));
});
app.get("/timeout/:seconds", (request, response) => {
  store.bucket.timeout = Number(request.params.seconds);
  response.end();
});
app.get("/count", async (_, response) => response.json(await store.bucket.incr("count")));
app.get("/clear", async (_, response) => response.send(await store.clear()));
const server = app.listen(0, "127.0.0.1", () => console.log(`port ${server.address().port}.`));
