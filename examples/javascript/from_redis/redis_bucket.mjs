// Redis's string commands on a bucket that `holdwater copy-redis` has filled.
//
// Keys are those of Redis, and TTLs are in seconds. A read sees every acknowledged write, through
// any server. A write takes effect once, even if it is sent again after a change of leader.
import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { headers as newHeaders } from "@nats-io/transport-node";

const ATTEMPT_S = 2;
const CONFIG_S = 10; // a change of the bucket's TTL is noticed within this time
const MARKER_S = 60;
const LEASE_S_MAX = 366 * 24 * 3600;
const SUBJECT_BYTES_MAX = 4000; // the server closes the connection over a much longer one
const PARALLEL_READS = 32;
const NOT_FOUND = 10037;
const CONFLICT = 10071;
const TEMPORARY = [10008, 10158, 10164, 10167, 19100, 19101]; // no leader, or busy

// The hex digits of a byte that is escaped: all but letters, digits and "-/_=:".
const HEX = "(?!2[DF]|3[0-9AD]|[46][1-9A-F]|[57][0-9A]|5F)([0-9A-F]{2})";
const TO_ESCAPE = new RegExp(`[^\\w/=-]|=(?=(?:3D)*${HEX})`, "g");
const ESCAPED = new RegExp(`=((?:3D)*)${HEX}`, "g");

// The bucket's key for a key of Redis, which is a string or a Buffer.
export function encodeKey(key) {
  const escape = (byte) => "=" + Buffer.from(byte, "latin1").toString("hex").toUpperCase();
  const encode = (piece) => (/^=*$/.test(piece) ? "=" + piece : piece.replace(TO_ESCAPE, escape));
  return Buffer.from(key).toString("latin1").split(":").map(encode).join(".");
}

// Returns a Buffer.
export function decodeKey(kvKey) {
  const unescape = (all, equals, hex) =>
    equals ? "=" + all.slice(3) : String.fromCharCode(parseInt(hex, 16));
  const decode = (token) =>
    /^=*$/.test(token) ? token.slice(1) : token.replace(ESCAPED, unescape);
  return Buffer.from(kvKey.split(".").map(decode).join(":"), "latin1");
}

// The bucket refused, or did not answer in time. An unanswered write may have been stored.
export class BucketError extends Error {
  name = "BucketError";
}

const unixTime = () => Date.now() / 1000;
const monotonic = () => performance.now() / 1000;

function seconds(duration) {
  const units = { h: 3600, m: 60, s: 1, "": 1, ms: 0.001 };
  const parts = [...duration.matchAll(/([\d.]+)(ms|[hms]?)/g)];
  return parts.reduce((sum, [, count, unit]) => sum + count * units[unit], 0);
}

// An entry has a value, which is null if the key is absent, and may have `expires` in Unix time.
function lasting(value, ttl) {
  if (ttl == null) return { value };
  if (!Number.isFinite(ttl)) throw new TypeError("A TTL is a number of seconds");
  return ttl > 0 ? { value, expires: unixTime() + ttl } : { value: null };
}

// Takes strings or Buffers, and returns Buffers. Without a TTL a key stays for ever, also in a
// bucket with a TTL, and a TTL of 0 deletes it. A command that has no answer after `timeout`
// seconds throws BucketError.
export class RedisBucket {
  #config;
  #configuredAt = -Infinity;
  #reconnectedAt = -Infinity;
  #lastChanges = new Map();

  constructor(nc, bucket, { timeout = 10 } = {}) {
    Object.assign(this, { nc, bucket, timeout });
  }

  async get(key) {
    return (await this.#read(this.#deadline(), this.#subject(key))).value;
  }

  // Each key is read by itself: unlike MGET, the result is no snapshot.
  async mget(keys) {
    const values = [];
    for (let at = 0; at < keys.length; at += PARALLEL_READS) {
      const reads = keys.slice(at, at + PARALLEL_READS).map((key) => this.get(key));
      values.push(...(await Promise.all(reads)));
    }
    return values;
  }

  async set(key, value, ttl) {
    await this.#change(key, () => lasting(Buffer.from(value), ttl));
  }

  async setnx(key, value, ttl) {
    return !!(await this.#change(key, (old) => !old.value && lasting(Buffer.from(value), ttl)));
  }

  // SET with XX: only if the key exists.
  async setxx(key, value, ttl) {
    return !!(await this.#change(key, (old) => old.value && lasting(Buffer.from(value), ttl)));
  }

  // It writes the value again, as HW.TOUCH cannot extend a key beyond the bucket's TTL.
  async expire(key, ttl) {
    return !!(await this.#change(key, (old) => old.value && lasting(old.value, ttl)));
  }

  delete(key) {
    return this.expire(key, 0);
  }

  // Keeps the key's expiry, for which this host's clock must agree with the servers'.
  // It does not see an expiry that HW.TOUCH has changed: use expire() on counters.
  // Returns a BigInt where a number would not be exact.
  async incr(key, amount = 1) {
    const { sum } = await this.#change(key, (old) => {
      const { value, expires } = !old.value || old.expires <= unixTime() ? { value: "0" } : old;
      if (!/^-?\d+$/.test(value)) throw new TypeError(`The value of ${key} is not an integer`);
      const sum = BigInt(String(value)) + BigInt(amount);
      // TTLs are rounded up, so without the exact time a busy counter would never expire.
      return { sum, value: String(sum), expires, headers: expires && { "Expires-At": expires } };
    });
    return Number.isSafeInteger(Number(sum)) ? Number(sum) : sum;
  }

  // Those that begin with prefix, as strings.
  async keys(prefix = "") {
    const keys = [];
    // The encoding of the last piece depends on what follows it.
    const ask = { prefix: this.#subject(prefix).replace(/[^.]*$/, "") };
    for (;;) {
      const page = await this.#api(this.#deadline(), "HW.KEYS", ask);
      const names = page.keys.map((subject) => subject.slice(`$KV.${this.bucket}.`.length));
      keys.push(...names.map((name) => decodeKey(name).toString()));
      if (!page.more) return keys.filter((key) => key.startsWith(prefix));
      ask.after = page.last;
    }
  }

  #deadline() {
    return monotonic() + this.timeout;
  }

  #subject(key) {
    const subject = `$KV.${this.bucket}.${encodeKey(key)}`;
    if (subject.length > SUBJECT_BYTES_MAX) throw new BucketError("The key is too long");
    return subject;
  }

  async #configure(deadline) {
    if (monotonic() - this.#configuredAt < CONFIG_S) return;
    const { config } = await this.#api(deadline, "STREAM.INFO", {});
    if (!config.allow_msg_ttl || config.max_msgs_per_subject !== 1) {
      throw new BucketError("The bucket needs --history 1 and a --marker-ttl");
    }
    this.#config = config;
    this.#configuredAt = monotonic();
  }

  // MSG.GET is linearizable. kv.get() may miss a write through another server.
  async #read(deadline, subject) {
    await this.#configure(deadline);
    const ask = { last_by_subj: subject };
    const { error, message } = await this.#api(deadline, "STREAM.MSG.GET", ask, NOT_FOUND);
    if (error) return { value: null, revision: 0, headers: {} };
    const lines = atob(message.hdrs ?? "").matchAll(/\n([^:\r]+): *([^\r]*)/g);
    const headers = Object.fromEntries([...lines].map((line) => line.slice(1)));
    const entry = { value: null, revision: message.seq, headers };
    if (/DEL|PURGE/.test(headers["KV-Operation"]) || headers["Nats-Marker-Reason"]) return entry;
    entry.value = Buffer.from(message.data ?? "", "base64");
    const ttl = headers["HW-Lease"] ?? headers["Nats-TTL"];
    const lifetime = ttl ? seconds(ttl) : this.#config.max_age / 1e9;
    if (headers["Expires-At"]) entry.expires = Number(headers["Expires-At"]);
    else if (lifetime) entry.expires = Date.parse(message.time) / 1000 + lifetime;
    return entry;
  }

  // Compare-and-swap, so that a delayed write cannot undo a later one, such as a logout. decide
  // returns the new entry, if any. This object's changes of one key run in the order of the calls.
  async #change(key, decide) {
    const subject = this.#subject(key);
    const deadline = this.#deadline();
    const run = async () => {
      for (;;) {
        const old = await this.#read(deadline, subject);
        const entry = decide(old);
        if (!entry || (await this.#write(deadline, subject, entry, old.revision))) return entry;
        await sleep(Math.random() * 20);
      }
    };
    const change = this.#lastChanges.get(subject)?.then(run, run) ?? run();
    this.#lastChanges.set(subject, change);
    try {
      return await change;
    } finally {
      if (this.#lastChanges.get(subject) === change) this.#lastChanges.delete(subject);
    }
  }

  #lifetimeHeaders({ value, expires }) {
    if (!value) return { "KV-Operation": "DEL", "Nats-TTL": MARKER_S };
    if (!expires) return { "Nats-TTL": "never" };
    const ttl = Math.max(1, Math.ceil(expires - unixTime()));
    if (!this.#config.max_age || ttl <= this.#config.max_age / 1e9) return { "Nats-TTL": ttl };
    // The bucket's TTL would cut it short. As in copy-redis, it is exempt and a lease ends it.
    return { "Nats-TTL": "never", ...(ttl <= LEASE_S_MAX && { "HW-Lease": `${ttl}s` }) };
  }

  // False: the key has changed, and nothing was written.
  async #write(deadline, subject, entry, revision) {
    const [id, began, headers] = [randomUUID(), monotonic(), newHeaders()];
    const fields = { ...entry.headers, ...this.#lifetimeHeaders(entry) };
    for (const [name, value] of Object.entries(fields)) headers.set(name, String(value));
    headers.set("Nats-Msg-Id", id);
    headers.set("Nats-Expected-Last-Subject-Sequence", String(revision));
    const answer = await this.#request(deadline, subject, entry.value ?? "", headers, CONFLICT);
    if (!answer.error) return true;
    // Only a replicated bucket recognises a repeated write before it compares revisions.
    const window = this.#config.num_replicas > 1 ? this.#config.duplicate_window / 1e9 : 0;
    if (!answer.isRepeated || monotonic() - began < window) return false;
    if ((await this.#read(deadline, subject)).headers["Nats-Msg-Id"] === id) return true;
    throw new BucketError("An answer was lost, and the write may have been stored");
  }

  #api(deadline, verb, body, allowed) {
    const subject = `$JS.API.${verb}.KV_${this.bucket}`;
    return this.#request(deadline, subject, JSON.stringify(body), undefined, allowed);
  }

  // The answer has no error but the allowed one.
  async #request(deadline, subject, data, headers, allowed = 0) {
    const began = monotonic();
    let cause;
    for (let left; (left = deadline - monotonic()) > 0; await sleep(100)) {
      const timeout = Math.ceil(1000 * Math.min(left, ATTEMPT_S));
      let answer;
      try {
        answer = (await this.nc.request(subject, data, { headers, timeout })).json();
      } catch (error) {
        cause = error;
        if (["TimeoutError", "RequestError"].includes(error.name)) continue;
        throw new BucketError(error.message, { cause });
      }
      const { error } = answer;
      if (!error || error.err_code === allowed) return { ...answer, isRepeated: !!cause };
      cause = new BucketError(`Bucket ${this.bucket}: ${error.description}`);
      if (!TEMPORARY.includes(error.err_code)) throw cause;
    }
    // This server may be cut off from the others.
    if (deadline - began > this.timeout / 2 && this.#reconnectedAt < began && !this.nc.isClosed()) {
      this.#reconnectedAt = monotonic();
      await this.nc.reconnect();
    }
    throw new BucketError(`No answer from the bucket ${this.bucket}`, { cause });
  }
}
