// A lock that is released when its holder disconnects, and leader election with that lock.
// It uses leases, a Holdwater extension.
import { setTimeout as sleep } from "node:timers/promises";
import { jetstream, JetStreamApiCodes } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { createInbox, headers } from "@nats-io/transport-node";
import { connect, isTemporary, replicas, retry } from "./cluster_client.mjs";

const BUCKET = "example_locks";
const LEASE_MS = 10_000; // the time to reconnect if our server fails

class Lock {
  // Grows with each holder. A paused or disconnected holder may not know that it has lost the
  // lock, so whatever the lock guards should refuse a token below the highest it has seen.
  token = 0;
  inbox = null; // we hold the lock for as long as we subscribe to this

  constructor(nc, bucket, key) {
    this.nc = nc;
    this.bucket = bucket;
    this.key = key;
    this.subject = `$KV.${BUCKET}.${key}`;
  }

  async tryAcquire(holder) {
    // Each attempt has its own inbox. One that times out may still be stored, and then ends
    // because nobody subscribes any more.
    const inbox = this.nc.subscribe(createInbox());
    const lease = headers();
    lease.set("HW-Lease", `${LEASE_MS}ms`);
    lease.set("HW-Lease-Bind", inbox.getSubject());
    try {
      const ack = await jetstream(this.nc).publish(this.subject, holder, { headers: lease });
      this.token = ack.seq;
      this.inbox = inbox;
      return true;
    } catch (error) {
      inbox.unsubscribe();
      if (error.code !== JetStreamApiCodes.StreamWrongLastSequence) throw error;
      return false;
    }
  }

  async acquire(holder) {
    for (;;) {
      try {
        if (await this.tryAcquire(holder)) return;
        await this.#untilDeleted();
      } catch (error) {
        if (!isTemporary(error)) throw error;
        await sleep(200);
      }
    }
  }

  // The server deletes the key when it sees that the inbox is gone.
  release() {
    this.inbox?.unsubscribe();
    this.inbox = null;
  }

  // Also gives the lock up if the cluster has not confirmed it for half of the lease.
  async untilLost() {
    let confirmed = performance.now();
    while (this.inbox && performance.now() - confirmed < LEASE_MS / 2) {
      const asked = performance.now();
      const error = await this.#touch().catch(() => ({ code: 503 }));
      if (!error) confirmed = asked;
      else if (error.code !== 503) break;
      await sleep(500);
    }
    this.release();
  }

  // Returns an error unless the key still has our token.
  async #touch() {
    const body = JSON.stringify({ subject: this.subject, seq: this.token });
    const reply = await this.nc.request(`$JS.API.HW.TOUCH.KV_${BUCKET}`, body, { timeout: 1000 });
    return reply.json().error;
  }

  // Gives up after 5 s, as a purge of the stream leaves no marker to wait for.
  async #untilDeleted() {
    const watch = await this.bucket.watch({ key: this.key });
    const timer = setTimeout(() => watch.stop(), 5000);
    try {
      for await (const entry of watch) if (entry.operation !== "PUT") return;
    } finally {
      clearTimeout(timer);
    }
  }
}

async function candidate() {
  const nc = await connect();
  const bucket = await retry(() => new Kvm(nc).create(BUCKET, { replicas }));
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
b.lock.release();
await lost;
console.log("b has stepped down");

await b.lock.bucket.destroy();
await b.nc.close();
