// BullMQ. lib/resp/jobs.py describes the input and output. The CA is in NODE_EXTRA_CA_CERTS.
import { appendFileSync } from "node:fs";
import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";

const connection = { url: process.env.REDIS_URLS };
const OPTIONS = { delayed: { delay: 1000 }, retried: { attempts: 2, backoff: 1000 }, unkept: { removeOnComplete: true } };

function record(event, name) {
  appendFileSync(process.env.JOB_RECORD, `${event} ${name} ${Date.now() / 1000}\n`);
}

async function perform({ name, attemptsMade }) {
  if (name.startsWith("retried") && attemptsMade === 0) {
    record("failed", name);
    throw new Error("the first attempt fails");
  }
  record("done", name);
}

if (process.argv[2] === "work") {
  new Worker("jobs", perform, { connection }).on("error", console.error);
} else {
  const queue = new Queue("jobs", { connection });
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, payload] = line.split(" ");
    try {
      await queue.add(name, { payload }, OPTIONS[name.split("-")[0]]);
      record("queued", name);
    } catch (error) {
      console.log(name, error.message);
      record("refused", name);
    }
  }
}
