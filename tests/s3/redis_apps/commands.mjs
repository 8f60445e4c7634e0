// As check_commands of redis_app_tests.py, which writes cases.json.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { TimeoutError } from "@nats-io/transport-node";
import { decodeKey, encodeKey, RedisBucket } from "./from_redis/redis_bucket.mjs";
import { store } from "./printed.mjs";

const { keys, calls } = JSON.parse(readFileSync("cases.json"));
const { nc } = store.bucket;
const timeout = Number(process.env.HANG_S);
const r = new RedisBucket(nc, "cache", { timeout });

for (const [kvKey, hex] of Object.entries(keys)) {
  assert.equal(encodeKey(Buffer.from(hex, "hex")), kvKey);
  assert.equal(decodeKey(kvKey).toString("hex"), hex);
}
const results = [];
for (const call of calls) results.push(await eval(call));
assert.deepEqual(results.map(String), ["undefined", "true", "2", "true", "2,x"]);
assert.deepEqual([await r.setnx("b", "y"), await r.expire("absent", 5)], [false, false]);
assert.equal(String(await r.get("é")), "é");
await assert.rejects(r.incr("b"), /not an integer/);
await assert.rejects(r.get("k".repeat(5000)), /too long/);
await assert.rejects(r.set("large", Buffer.alloc(nc.info.max_payload)), /max_payload/);
await assert.rejects(new RedisBucket(nc, "absent", { timeout }).get("a"), /not found/);

await r.set("busy", "10", 1);
while ((await r.incr("busy")) > 10) await sleep(100);

const request = nc.request.bind(nc);
nc.request = async (subject, ...rest) => {
  const reply = await request(subject, ...rest);
  if (!subject.startsWith("$KV.")) return reply;
  nc.request = request;
  throw new TimeoutError();
};
assert.deepEqual([await r.incr("busy"), String(await r.get("busy"))], [2, "2"]);
await nc.close();
