import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { headers, nkeys } from "@nats-io/nats-core";
import { connect as connectToNats } from "@nats-io/transport-node";
import { freePort, HANG_MS } from "./server.js";

/** This runs one inline command, and returns its short reply, without the lengths. */
async function redis(port, line) {
  const socket = connect(port, "127.0.0.1");
  socket.write(`${line}\r\n`);
  const [reply] = await once(socket, "data");
  socket.destroy();
  return String(reply)
    .replace(/^[*$]\d+\r\n/gm, "")
    .trim()
    .replaceAll("\r\n", " ");
}

async function withDatabase(start, more = "") {
  const port = await freePort();
  const conf = `console: on\nredis { listen: "127.0.0.1:${port}", databases: [b] }\n${more}`;
  const { server, user } = await start({ conf });
  const open = (item) => user.visit("buckets", { name: "b", item });
  return { server, user, open, run: (line) => redis(port, line) };
}

export default {
  async "a large list shows its elements page by page, and each can be changed"({ start }) {
    const { user, open, run } = await withDatabase(start);
    const jobs = Array.from({ length: 120 }, (_, i) => `job-${i}`.padEnd(60, "x"));
    assert.equal(await run(`RPUSH jobs ${jobs.join(" ")}`), ":120");
    await open("jobs");
    await user.sees("120 elements");
    await user.sees("large list");
    await user.seesColumn("Elements", jobs.slice(0, 50));
    await user.press("Next");
    await user.seesColumn("Elements", jobs.slice(50, 100));
    await user.press("Next");
    await user.seesColumn("Elements", jobs.slice(100));
    await user.seesColumn("Keys", ["jobs"]);
    await user.sees("1 key (deleted ones included)");
    await user.press("Delete element 100");
    await user.confirm("Delete");
    await user.seesColumn("Elements", jobs.slice(101));
    await user.press("Edit element 100");
    await user.fill("Element", "mended");
    await user.confirm("Save");
    assert.equal(await run("LRANGE jobs 99 101"), `${jobs[99]} mended ${jobs[102]}`);
  },

  async "each kind of collection is changed element by element, and keeps its expiry"({ start }) {
    const { user, open, run } = await withDatabase(start);
    const add = async (texts) => {
      await user.press("Add element");
      for (const [label, text] of Object.entries(texts)) await user.fill(label, text);
      await user.confirm("Add");
    };
    const edit = async (element, label, text) => {
      await user.press(`Edit ${element}`);
      await user.fill(label, text);
      await user.confirm("Save");
    };
    const remove = async (element) => {
      await user.press(`Delete ${element}`);
      await user.confirm("Delete");
    };
    await run("HSET user:7 name Ada old 1");
    await run("PEXPIREAT user:7 4000000000123");
    await open("user.7");
    await add({ Field: "admin", Value: "true" });
    assert.equal(await user.the("button", "Edit").count(), 0);
    await edit("name", "Value", '{"größe": [],}');
    await remove("old");
    assert.equal(await run("HMGET user:7 admin name old"), 'true {"größe": [],} $-1');
    assert.equal(await run("PEXPIRETIME user:7"), ":4000000000123");

    await run("RPUSH jobs a b a c");
    await open("jobs");
    await remove("element 2");
    await user.seesColumn("Elements", ["a", "b", "c"]);
    await edit("element 1", "Element", "B");
    await add({ Element: "d" });
    assert.equal(await run("LRANGE jobs 0 -1"), "a B c d");

    await run('SADD "my tags" one');
    await run('PEXPIREAT "my tags" 4000000000123');
    await open("my=20tags");
    await edit("one", "Member", "one");
    await edit("one", "Member", "two");
    await add({ Member: "three" });
    await remove("two");
    assert.equal(await run('SMEMBERS "my tags"'), "three");
    assert.equal(await run('PEXPIRETIME "my tags"'), ":4000000000123");

    await run("ZADD ranks 2 bob 1.5 <b>ann</b>");
    await open("ranks");
    await user.seesColumn("Elements", ["<b>ann</b>", "bob"]);
    await edit("bob", "Score", "-1");
    await add({ Member: "eve", Score: "7" });
    await remove("<b>ann</b>");
    assert.equal(await run("ZRANGE ranks 0 -1 WITHSCORES"), "bob -1 eve 7");

    await run("XADD events 1-0 kind paid sum 3");
    await open("events");
    await user.seesColumn("Elements", ["kind=paid sum=3"], 2);
    await user.press("Add element");
    await user.press("Another field");
    const texts = { Field: "kind", Value: "sent", "Field 2": "to", "Value 2": "Rome" };
    for (const [label, text] of Object.entries(texts)) await user.fill(label, text);
    await user.confirm("Add");
    await remove("1-0");
    await user.seesColumn("Elements", ["kind=sent to=Rome"], 2);
  },

  async "a change of an element overwrites nobody, and revives no key"({ start }) {
    const { server, user, open, run } = await withDatabase(start);
    const refused = async (action, why) => {
      await user.press(action);
      await user.sees(why);
      await user.press("Cancel");
    };
    await run("HSET user name ann visits 1");
    await open("user");
    await user.press("Edit name");
    await user.fill("Value", "eve");
    await run("HINCRBY user visits 1");
    await user.confirm("Save");
    await user.press("Edit visits");
    await run("HINCRBY user visits 1");
    await refused("Save", "changed or moved this element first");
    await user.press("Add element");
    await user.fill("Field", "name");
    await refused("Add", "exists already");
    assert.equal(await run("HMGET user name visits"), "eve 3");
    await user.press("Add element");
    await user.fill("Field", "late");
    await run("DEL user");
    await refused("Add", "deleted or replaced this key first");
    assert.equal(await run("EXISTS user"), ":0");

    await run("RPUSH jobs a b c");
    await open("jobs");
    await user.press("Delete element 1");
    await run("LPOP jobs");
    await refused("Delete", "changed or moved this element first");
    await run("ZADD ranks 1 bob");
    await open("ranks");
    await user.press("Edit bob");
    await user.fill("Score", "high");
    await refused("Save", "not a valid float");

    // A write between the page's check and its change.
    const { seq } = await server.jsm.streams.getMessage("KV_b", { last_by_subj: "$KV.b.jobs" });
    const write = async (lines) =>
      atob(
        (await server.nc.request("$JS.API.HW.REDIS.WRITE.KV_b", lines, { timeout: HANG_MS })).json()
          .reply,
      );
    assert.equal(await write(`WATCH jobs ${seq}\r\nLSET jobs 0 x\r\n`), "*1\r\n+OK\r\n");
    assert.equal(await write(`WATCH jobs ${seq}\r\nLSET jobs 0 y\r\n`), "*-1\r\n");
    assert.match(await write("WATCH jobs\r\nLSET jobs 0 y\r\n"), /^-ERR WATCH takes/);
    assert.equal(await run("LRANGE jobs 0 -1"), "x c");
  },

  async "a key that is not of its type is repaired, and a wrong repair is refused"({ start }) {
    const { server, user, open, run } = await withDatabase(start);
    // No put can store such a value any more, but a source copies it.
    await server.jsm.streams.add({ name: "old", subjects: ["old.>"] });
    const typed = headers();
    typed.set("HW-Type", "hash");
    await server.js.publish("old.user", '{"name":"Ada","admin":true}', { headers: typed });
    const sources = [{ name: "old", subject_transforms: [{ src: "old.>", dest: "$KV.b.>" }] }];
    await server.jsm.streams.add({ name: "KV_b", subjects: ["$KV.b.>"], sources });
    await open("user");
    await user.press("Repair");
    await user.fill("Value", '{"name":"Ada",}');
    await user.press("Save");
    await user.sees("the value must be a JSON object");
    await user.fill("Value", '{"name":"Ada","admin":"true"}');
    await user.confirm("Save");
    await user.seesColumn("Elements", ["name", "admin"]);
    assert.equal(await run("HGET user admin"), "true");
  },

  async "in a Redis database, the name that is typed is the Redis key"({ start }) {
    const accounts = `no_auth_user: app, system_account: SYS, accounts {
      APP { jetstream: on, users: [{ user: app, password: x }] }
      SYS { users: [{ user: sys, password: x }] } }`;
    const { server, user, open, run } = await withDatabase(start, accounts);
    const create = async (name) => {
      await user.press("New key");
      await user.fill("Key", name);
      await user.fill("Value", "on");
    };
    await run("SET session:42 x");
    await open("");
    for (const name of ["feature:dark", "größe", ":a.b c*>:==:=2E=3D2E=41=3A=3D:"]) {
      await create(name);
      await user.confirm("Save");
      assert.equal(await run(`GET "${name}"`), "on", name);
    }
    await user.press("New key");
    await user.sees("is a Redis database");
    assert.equal(await user.the("textbox", "Key").inputValue(), ":a.b c*>:==:=2E=3D2E=41=3A=3D:");
    await user.fill("Key", "session:42");
    await user.press("Save");
    await user.sees("This key exists already");
    await user.confirm("Save anyway");
    assert.equal(await run("DBSIZE"), ":4");

    const system = await connectToNats({
      servers: `127.0.0.1:${server.port}`,
      user: "sys",
      pass: "x",
    });
    const xkey = nkeys.createCurve().getPublicKey();
    const key = JSON.stringify({ name: "shop", account: "APP", redis: ["own"], xkey });
    const answer = await system.request("$JS.API.HW.S3KEY.CREATE", key, { timeout: HANG_MS });
    await system.close();
    assert.equal(answer.json().error, undefined);
    for (const [bucket, key] of [
      ["own", "a=2Eb"],
      ["plain", "a.b"],
    ]) {
      const kv = await server.kvm.create(bucket);
      await user.visit("buckets", { name: bucket });
      await user.sees("No keys here");
      await create("a.b");
      await user.confirm("Save");
      assert.equal((await kv.get(key)).string(), "on");
    }
  },
};
