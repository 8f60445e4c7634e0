// A rate limiter with a sliding window, which all instances of an application share.
// A stream stores a message for each request that passes, and refuses those beyond the limit.
import { createHash, randomUUID } from "node:crypto";
import { fileURLToPath } from "node:url";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { nanos } from "@nats-io/transport-node";
import { connect, replicas, retry } from "./cluster_client.mjs";

const STREAM = "example_limits";
// Its code, 10077, has other causes too.
const SUBJECT_IS_FULL = "maximum messages per subject exceeded";

export class RateLimiter {
  constructor(nc, { limit, windowMs }) {
    Object.assign(this, { nc, js: jetstream(nc), limit, windowMs });
  }

  async create() {
    const config = {
      name: STREAM,
      subjects: [`${STREAM}.*`],
      max_age: nanos(this.windowMs),
      max_msgs_per_subject: this.limit,
      discard: "new",
      discard_new_per_subject: true,
      num_replicas: replicas,
    };
    await retry(async () => (await jetstreamManager(this.nc)).streams.add(config));
  }

  async allows(caller) {
    // A name can have dots, spaces and wildcards, which a token of a subject cannot.
    const subject = `${STREAM}.${createHash("sha256").update(caller).digest("hex").slice(0, 32)}`;
    const msgID = randomUUID(); // a repeat does not count twice
    try {
      await retry(() => this.js.publish(subject, "", { msgID }));
    } catch (error) {
      if (error.message !== SUBJECT_IS_FULL) throw error;
      return false;
    }
    return true;
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const nc = await connect();
  const limiter = new RateLimiter(nc, { limit: 10, windowMs: 60_000 });
  await limiter.create();

  for (const [caller, length] of Object.entries({ ada: 30, grace: 5 })) {
    const answers = await Promise.all(Array.from({ length }, () => limiter.allows(caller)));
    console.log(`${caller}: ${answers.filter(Boolean).length} of ${length} requests pass`);
  }

  await (await jetstreamManager(nc)).streams.delete(STREAM);
  await nc.close();
}
