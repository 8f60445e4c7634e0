// A lock that is released when its holder disconnects, and leader election with that lock.
// It uses leases, a Holdwater extension.
import { jetstream, JetStreamApiCodes } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, createInbox, headers } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const BUCKET = "example_locks";

class Lock {
  // Grows with each holder. A paused or disconnected holder may not know that it has lost the
  // lock, so whatever the lock guards should refuse a token below the highest it has seen.
  token = 0;

  constructor(nc, bucket, key) {
    this.js = jetstream(nc);
    this.bucket = bucket;
    this.key = key;
    this.inbox = createInbox();
    nc.subscribe(this.inbox);
  }

  async tryAcquire(holder) {
    const lease = headers();
    lease.set("HW-Lease-Bind", this.inbox); // held for as long as we subscribe to this
    lease.set("HW-Lease", "10s"); // time to reconnect if our server fails
    try {
      const ack = await this.js.publish(`$KV.${BUCKET}.${this.key}`, holder, { headers: lease });
      this.token = ack.seq;
      return true;
    } catch (error) {
      if (error.code !== JetStreamApiCodes.StreamWrongLastSequence) throw error;
      return false;
    }
  }

  async acquire(holder) {
    while (!(await this.tryAcquire(holder)))
      await this.#until((entry) => entry.operation !== "PUT");
  }

  release() {
    return this.bucket.delete(this.key, { previousSeq: this.token });
  }

  untilLost() {
    return this.#until((entry) => entry.revision > this.token);
  }

  async #until(condition) {
    for await (const entry of await this.bucket.watch({ key: this.key })) {
      if (condition(entry)) return;
    }
  }
}

async function candidate() {
  const nc = await connect({ servers });
  const bucket = await new Kvm(nc).create(BUCKET, { replicas });
  return { nc, lock: new Lock(nc, bucket, "scheduler") };
}

const a = await candidate();
const b = await candidate();
await a.lock.acquire("a");
console.log(`a leads with token ${a.lock.token}`);
if (!(await b.lock.tryAcquire("b"))) console.log("b stands by");

const elected = b.lock.acquire("b");
await a.nc.close(); // as if it had crashed
await elected;
console.log(`b leads with token ${b.lock.token}`);

const lost = b.lock.untilLost(); // a leader works until this resolves
await b.lock.release();
await lost;
console.log("b has stepped down");

await b.lock.bucket.destroy();
await b.nc.close();
