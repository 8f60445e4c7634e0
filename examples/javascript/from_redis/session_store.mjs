// A store for express-session with the keys and values of connect-redis.
// Copy it into your application, beside redis_bucket.mjs. examples/README.md shows its use.
import session from "express-session";
import { RedisBucket } from "./redis_bucket.mjs";

// Without a callback, the caller gets the promise.
function settle(callback, work) {
  if (!callback) return work();
  work().then((result) => callback(null, result), callback);
}

export class HoldwaterStore extends session.Store {
  #loaded = new WeakSet();

  // ttl is for sessions whose cookie has no expiry. It and timeout are in seconds.
  constructor({ nc, bucket, prefix = "sess:", ttl = 86400, disableTouch = false, timeout }) {
    super();
    this.bucket = new RedisBucket(nc, bucket, { timeout });
    Object.assign(this, { prefix, ttl, disableTouch });
  }

  // express-session calls this for a session that it has read from the store.
  createSession(request, data) {
    const loaded = super.createSession(request, data);
    this.#loaded.add(loaded);
    return loaded;
  }

  get(id, callback) {
    return settle(callback, async () => {
      const value = await this.bucket.get(this.prefix + id);
      return value && JSON.parse(value);
    });
  }

  // A request that began before a logout must not bring the session back.
  set(id, data, callback) {
    return settle(callback, async () => {
      const command = this.#loaded.has(data) ? "setxx" : "set";
      await this.bucket[command](this.prefix + id, JSON.stringify(data), this.#ttlOf(data));
    });
  }

  touch(id, data, callback) {
    return settle(callback, async () => {
      if (!this.disableTouch) await this.bucket.expire(this.prefix + id, this.#ttlOf(data));
    });
  }

  destroy(id, callback) {
    return settle(callback, async () => {
      await this.bucket.delete(this.prefix + id);
    });
  }

  ids(callback) {
    return settle(callback, async () => {
      const keys = await this.bucket.keys(this.prefix);
      return keys.map((key) => key.slice(this.prefix.length));
    });
  }

  length(callback) {
    return settle(callback, async () => (await this.ids()).length);
  }

  all(callback) {
    return settle(callback, async () => {
      const ids = await this.ids();
      const values = await this.bucket.mget(ids.map((id) => this.prefix + id));
      return values.flatMap((value, at) => (value ? { ...JSON.parse(value), id: ids[at] } : []));
    });
  }

  clear(callback) {
    return settle(callback, async () => {
      for (const id of await this.ids()) await this.destroy(id);
    });
  }

  #ttlOf({ cookie }) {
    return cookie?.expires ? (new Date(cookie.expires) - Date.now()) / 1000 : this.ttl;
  }
}
