// redlock, between clients of three servers. Each has one connection, as the cluster is one Redis.
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import Redlock from "redlock";
import { urls } from "./settings.mjs";

const HOUR_MS = 3_600_000;
const clients = urls.map((url) => new Redis(url));
const redlocks = clients.map((client) => new Redlock([client]));
for (const redlock of redlocks) {
  redlock.on("clientError", (error) => {
    console.error(error);
    process.exit(1);
  });
}
const [one, two, three] = redlocks;

const held = await one.lock(["invoice", "stock"], HOUR_MS);
await assert.rejects(two.lock("stock", HOUR_MS), Redlock.LockError);
await held.extend(2 * HOUR_MS);
assert.ok((await clients[2].pttl("invoice")) > HOUR_MS);
await held.unlock();
await (await three.lock("stock", HOUR_MS)).unlock();
assert.equal(await clients[1].exists("invoice", "stock"), 0);

// redlock gives up after ten attempts.
async function lockInTheEnd(redlock) {
  for (;;) {
    try {
      return await redlock.lock("account", HOUR_MS);
    } catch (error) {
      if (!(error instanceof Redlock.LockError)) throw error;
    }
  }
}

async function deposit(redlock, at) {
  for (let n = 0; n < 10; n++) {
    const lock = await lockInTheEnd(redlock);
    await clients[at].set("balance", Number(await clients[at].get("balance")) + 1);
    await lock.unlock();
  }
}

await Promise.all(redlocks.map(deposit));
assert.equal(await clients[0].get("balance"), "30");
process.exit(0);
