// As workload.py, but for the lock, which its example does not export.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { cached, openCache } from "../../examples/javascript/bounded_cache.mjs";
import { connect } from "../../examples/javascript/cluster_client.mjs";
import { JobQueue } from "../../examples/javascript/job_queue.mjs";
import { RateLimiter } from "../../examples/javascript/rate_limiter.mjs";
import { authenticate, logIn, logOut, openSessions } from "../../examples/javascript/sessions.mjs";

const [PAUSE_MS, LIMIT] = [50, 3];
const [nc, other] = [await connect(), await connect()];

async function rounds(name, round) {
  for (let n = 0; ; n++) {
    await round(n);
    console.log(`${name} ${n}`);
    await sleep(PAUSE_MS);
  }
}

const queues = [nc, other].map((each) => new JobQueue(each, { firstRetryMs: 100, ackWaitMs: 3000 }));
await queues[0].create();
const failed = new Set();
function doJob(job) {
  if (job % 3 === 0 || (job % 5 === 0 && !failed.has(job))) {
    failed.add(job);
    throw new Error(job);
  }
  console.log(`done ${job}`);
}
queues.forEach((queue) => queue.work(doJob));
rounds("queued", (n) => queues[0].add(String(n), (n % 2) * 1000));

const limiter = new RateLimiter(nc, { limit: LIMIT, windowMs: 3_600_000 });
await limiter.create();
rounds("limited", async (n) => {
  for (let at = 0; at <= LIMIT; at++) assert.equal(await limiter.allows(`caller. *${n}`), at < LIMIT);
});

const [here, there] = [await openSessions(nc), await openSessions(other)];
rounds("logged", async (n) => {
  const session = await logIn(here, `user${n}`);
  assert.equal(await authenticate(there, session), `user${n}`);
  await logOut(there, session);
  assert.equal(await authenticate(here, session), null);
});

const cache = await openCache(other, 100_000);
rounds("cached", async (n) => {
  for (let isMiss = true; isMiss; await sleep(PAUSE_MS)) {
    isMiss = false;
    const load = (key) => (isMiss = true) && key.padEnd(10_000);
    assert.equal(await cached(cache, `page${n}`, load), `page${n}`.padEnd(10_000));
  }
});
