// rate-limiter-flexible: clients of three servers share one limit, with ioredis and with node-redis.
import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { RateLimiterRedis, RateLimiterRes } from "rate-limiter-flexible";
import { createClient } from "redis";
import { urls } from "./settings.mjs";

const limit = { points: 10, duration: 3600 };
const limiters = [
  new RateLimiterRedis({ ...limit, storeClient: new Redis(urls[0]) }),
  new RateLimiterRedis({ ...limit, storeClient: new Redis(urls[1]) }),
  new RateLimiterRedis({ ...limit, storeClient: await createClient({ url: urls[2] }).connect(), useRedisPackage: true }),
];
const [one, two, three] = limiters;

async function attempt(limiter, visitor) {
  try {
    return { isAllowed: true, points: (await limiter.consume(visitor)).consumedPoints };
  } catch (refusal) {
    if (!(refusal instanceof RateLimiterRes)) throw refusal;
    assert.ok(refusal.msBeforeNext > 0 && refusal.msBeforeNext <= 3_600_000);
    return { isAllowed: false, points: refusal.consumedPoints };
  }
}

const attempts = await Promise.all(Array.from({ length: 30 }, (_, n) => attempt(limiters[n % 3], "ann")));
assert.deepEqual(
  attempts.toSorted((a, b) => a.points - b.points),
  Array.from({ length: 30 }, (_, n) => ({ isAllowed: n < 10, points: n + 1 })),
);
await one.reward("ann", 25);
assert.deepEqual([(await two.get("ann")).remainingPoints, (await three.get("ann")).remainingPoints], [5, 5]);

assert.equal(await three.get("bob"), null);
await one.block("bob", 3600);
assert.equal((await attempt(three, "bob")).isAllowed, false);
assert.equal(await two.delete("bob"), true);
assert.deepEqual(await attempt(one, "bob"), { isAllowed: true, points: 1 });
process.exit(0);
