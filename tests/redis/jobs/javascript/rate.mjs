// For bench/table.py: rate.mjs URL JOBS CONCURRENCY prints how many jobs BullMQ adds, and then finishes, in a second.
import { Queue, Worker } from "bullmq";

const connection = { url: process.argv[2] };
const [jobs, concurrency] = process.argv.slice(3).map(Number);

async function perSecond(work) {
  const began = performance.now();
  await work();
  return (1000 * jobs) / (performance.now() - began);
}

const queue = new Queue("jobs", { connection });
await queue.waitUntilReady();
let added = 0;
async function add() {
  while (added++ < jobs) await queue.add("job", { payload: "x".repeat(100) });
}
const adds = await perSecond(() => Promise.all(Array.from({ length: concurrency }, add)));

const worker = new Worker("jobs", async () => {}, { connection, concurrency, autorun: false });
await worker.waitUntilReady();
const { promise, resolve, reject } = Promise.withResolvers();
let completed = 0;
worker.on("completed", () => ++completed === jobs && resolve()).on("error", reject);
const finishes = await perSecond(() => Promise.race([promise, worker.run()]));
await Promise.all([worker.close(), queue.close()]);
console.log(JSON.stringify({ adds, finishes }));
