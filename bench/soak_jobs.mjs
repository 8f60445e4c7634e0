// A BullMQ producer and worker for soak_jobs.py, which gives the settings as JSON in SOAK_JOBS.
// Each line of the output is an event: "adding N", "added N", "done N" or "error TEXT".
// At the end of the input the producer prints "stopped", and the worker goes on.
import { createRequire } from "node:module";
import { setTimeout as sleep } from "node:timers/promises";

const { libraries, sentinels, db, username, password, pauseMs } = JSON.parse(process.env.SOAK_JOBS);
const { Queue, Worker } = createRequire(`${libraries}/`)("bullmq");
const connection = {
  sentinels,
  name: "mymaster",
  db,
  username,
  password,
  sentinelUsername: username,
  sentinelPassword: password,
  tls: {},
  sentinelTLS: {},
  enableTLSForSentinelMode: true,
};
const report = (error) => console.log("error", JSON.stringify(error.message));

// A job whose worker lost its server runs again once its lock has expired.
const options = { connection, concurrency: 4, maxStalledCount: 100 };
new Worker("soak", async (job) => console.log("done", job.data.number), options).on("error", report);

const queue = new Queue("soak", { connection }).on("error", report);
process.stdin.resume();
for (let number = 0; !process.stdin.readableEnded; number++) {
  console.log("adding", number);
  // Every tenth job is delayed, so that a fault always meets jobs that wait.
  const settings = { jobId: `job-${number}`, removeOnComplete: true, delay: number % 10 ? 0 : 5000 };
  for (;;) {
    try {
      await queue.add("job", { number }, settings);
      break;
    } catch (error) {
      report(error);
      await sleep(pauseMs);
    }
  }
  console.log("added", number);
  await sleep(pauseMs);
}
console.log("stopped");
