// A job queue with delays, retries and dead letters. Each job is done or becomes a dead letter.
// A job can run twice, if its worker or its ack is lost: make the work safe to repeat.
import { randomUUID } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { jetstream, JetStreamError, jetstreamManager } from "@nats-io/jetstream";
import { headers, nanos } from "@nats-io/transport-node";
import { connect, isTemporary, replicas, retry } from "./cluster_client.mjs";

const [JOBS, DEAD] = ["example_jobs", "example_dead"];
const READY = `${JOBS}.ready`;

export class JobQueue {
  attempts = 3; // a delivery that a failover loses counts too
  firstRetryMs = 1000; // doubles with each attempt
  ackWaitMs = 30_000; // a job that takes longer is also given to another worker

  constructor(nc, options = {}) {
    Object.assign(this, options, { nc, js: jetstream(nc) });
  }

  async create() {
    const { streams, consumers } = await retry(() => jetstreamManager(this.nc));
    // No max_age or other limit: it would remove jobs that wait.
    const jobs = {
      name: JOBS,
      subjects: [READY, `${JOBS}.later.*`],
      retention: "workqueue",
      allow_msg_schedules: true,
      num_replicas: replicas,
    };
    // No max_deliver: the server reports such a job only once, and a failover loses that.
    const workers = {
      durable_name: "workers",
      filter_subject: READY,
      ack_policy: "explicit",
      ack_wait: nanos(this.ackWaitMs),
    };
    await retry(() => streams.add(jobs));
    await retry(() => streams.add({ name: DEAD, subjects: [DEAD], num_replicas: replicas }));
    await retry(() => consumers.add(JOBS, workers));
  }

  async add(job, delayMs = 0) {
    const msgID = randomUUID(); // the stream drops a repeat
    const options = { msgID, expect: { streamName: JOBS } };
    if (delayMs) options.schedule = { specification: new Date(Date.now() + delayMs), target: READY };
    const subject = delayMs ? `${JOBS}.later.${msgID}` : READY; // a subject holds one schedule
    await retry(() => this.js.publish(subject, job, options));
  }

  // Runs until the connection is closed. Start as many as you like.
  async work(handle) {
    const jobs = await retry(() => this.js.consumers.get(JOBS, "workers"));
    while (!this.nc.isClosed()) {
      try {
        const message = await jobs.next({ expires: 5000 });
        if (message) await this.#attempt(message, handle);
      } catch (error) {
        // A pull that loses its leader ends with a JetStreamError.
        if (!(isTemporary(error) || error instanceof JetStreamError || this.nc.isClosed()))
          throw error;
        await sleep(250);
      }
    }
  }

  async #attempt(message, handle) {
    const attempt = message.info.deliveryCount;
    // This also catches a job that crashes its workers.
    if (attempt > this.attempts) return this.#bury(message);
    try {
      await handle(message.string());
    } catch (error) {
      console.warn(`attempt ${attempt} of a job failed: ${error}`);
      return message.nak(this.firstRetryMs * 2 ** (attempt - 1));
    }
    message.ack();
  }

  // The job leaves the queue only after the other stream has stored it.
  async #bury(message) {
    const own = headers(); // a stream refuses the Nats- headers that a delayed job has
    for (const [name, values] of message.headers ?? []) {
      if (!name.startsWith("Nats-")) values.forEach((value) => own.append(name, value));
    }
    const options = { msgID: String(message.seq), headers: own };
    await retry(() => this.js.publish(DEAD, message.data, options));
    message.ack();
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const nc = await connect();
  const queue = new JobQueue(nc, { firstRetryMs: 100 });
  await queue.create();
  const mail = new EventEmitter();

  const worker = queue.work((job) => {
    if (!job.includes("@")) throw new Error("no address");
    mail.emit("sent", job);
  });
  const send = async (...job) => (await Promise.all([once(mail, "sent"), queue.add(...job)]))[0];
  console.log("sent:", ...(await send("welcome ada@example.com")));
  console.log("sent a second later:", ...(await send("remind ada@example.com", 1000)));
  await queue.add("remind nobody", 1000);
  for await (const letter of await (await queue.js.consumers.get(DEAD)).consume()) {
    console.log("dead letter:", letter.string());
    break;
  }

  const { streams } = await jetstreamManager(nc);
  await streams.delete(JOBS);
  await streams.delete(DEAD);
  await nc.close();
  await worker;
}
