import assert from "node:assert/strict";
import { headers } from "@nats-io/nats-core";

const HOUR_MS = 3600e3;

async function withBucket(start, config) {
  const { server, user } = await start();
  await server.kvm.create("b", { history: 10 });
  await server.jsm.streams.update("KV_b", config);
  function put(key, value, fields = {}) {
    const all = headers();
    for (const [name, text] of Object.entries(fields)) all.set(name, text);
    return server.js.publish(`$KV.b.${key}`, value, { headers: all });
  }
  const touch = (key, ttl) => server.api("HW.TOUCH.KV_b", { subject: `$KV.b.${key}`, ttl });
  /** The result is the hours from the key's last write to its end. */
  async function hoursOf(key) {
    const { keys } = await server.api("HW.KEYS.KV_b", { filter: `$KV.b.${key}`, expiry: true });
    const [{ time, expires }] = keys;
    return expires ? Math.round((Date.parse(expires) - Date.parse(time)) / HOUR_MS) : "never";
  }
  async function open(item) {
    await user.visit("buckets", { name: "b", item });
    await user.the("heading", item).waitFor();
  }
  return { server, user, put, touch, hoursOf, open };
}

export default {
  async "a rollback, a restore and an edit keep a key's expiry"({ start }) {
    const { user, put, touch, hoursOf, open } = await withBucket(start, {
      allow_msg_ttl: true,
      max_age: 1000 * HOUR_MS * 1e6,
    });
    for (const value of ["1", "2", "3"]) await put("s", value, { "Nats-TTL": "2h" });
    await open("s");
    await user.seesFact("Expires", /^in (2|1\.\d) h$/);
    await user.press("Revision 1");
    await user.press("Roll back to 1");
    await user.confirm("Roll back");
    assert.equal(await hoursOf("s"), 2);

    await user.sees("Revision 4");
    await user.press("Edit");
    await touch("s", "720h");
    await user.confirm("Save");
    assert.equal(await hoursOf("s"), 720);
    await user.sees("Revision 5");
    await user.seesFact("Expires", "in 30 d");

    await user.press("Delete");
    await user.confirm("Delete");
    await user.sees("The key is deleted");
    await user.press("Revision 2");
    await user.press("Roll back to 2");
    await user.sees("Read as 2 hours");
    await user.confirm("Roll back");
    assert.equal(await hoursOf("s"), 2);

    await put("plain", "x");
    await put("kept", "x");
    await touch("kept", "never");
    for (const [key, hours] of Object.entries({ plain: 1000, kept: "never" })) {
      await open(key);
      await user.press("Edit");
      await user.confirm("Save");
      assert.equal(await hoursOf(key), hours);
    }
  },

  async "a lease is shown, and an edit warns that it ends it"({ start }) {
    const { server, user, put, open } = await withBucket(start, {});
    server.nc.subscribe("holder");
    await put("bound", "me", { "HW-Lease": "10h", "HW-Lease-Bind": "holder" });
    await put("lock", "me", { "HW-Lease": "10h" });
    await put("plain", "x");
    await open("lock");
    await user.seesColumn("Keys", /^lease with its holder\|lease in [\d.]+ h\|–$/, 4);
    await user.seesFact("Expires", /^lease in [\d.]+ h$/);
    await user.press("Edit");
    await user.sees("A client holds this key as a lease");
    await user.confirm("Save anyway");
    await user.seesColumn("Keys", ["lease with its holder", "–", "–"], 4);
  },

  async "an expired key leaves the results, and a removed revision the history"({ start }) {
    const { server, user, put, touch, open } = await withBucket(start, { allow_msg_ttl: true });
    for (const value of ["1", "2", "3"]) await put("k1", value);
    await open("k1");
    await user.seesColumn("History", ["3", "2", "1"]);
    await user.seesFact("Expires", "never");
    await server.jsm.streams.update("KV_b", { max_msgs_per_subject: 2 });
    await user.seesColumn("History", ["3", "2"]);

    // On a slow machine the key has expired before the search, and the result is the same.
    await put("k2", "x");
    await touch("k2", "3s");
    await user.fill("Filter keys", "k2");
    await user.sees("No key matches");
  },

  async "a form says how it reads a time or a size, and refuses M"({ start }) {
    const { server, user } = await withBucket(start, {});
    await user.visit("buckets", { name: "b" });
    await user.press("Configure");
    await user.fill("Time to live", "6M");
    await user.sees("could be minutes or months");
    await user.press("Save");
    await user.sees('Time to live: "6M" could be');
    await user.fill("Time to live", "90m");
    await user.sees("Read as 1 hour 30 minutes.");
    for (const [text, reading] of [
      ["1.5g", "1 GiB 512 MiB"],
      ["2050", "2 KiB 2 bytes"],
      ["32MB", "32 MiB"],
    ]) {
      await user.fill("Maximum size", text);
      await user.sees(`Read as ${reading}.`);
    }
    await user.confirm("Save");
    const { config } = await server.jsm.streams.info("KV_b");
    assert.deepEqual([config.max_age, config.max_bytes], [5400e9, 32 * 2 ** 20]);
  },
};
