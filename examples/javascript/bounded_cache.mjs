// A cache of a fixed size, which evicts its oldest writes. If it fails, each read is a miss.
import { fileURLToPath } from "node:url";
import { jetstream } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { connect, replicas, retry } from "./cluster_client.mjs";

const WAIT_MS = 2000; // for a cache without a leader; then loading is quicker

export function openCache(nc, maxBytes) {
  const options = {
    max_bytes: maxBytes,
    metadata: { "holdwater.evict": "true" },
    ttl: 3_600_000, // limits how long a value can be outdated
    replicas,
  };
  return retry(() => new Kvm(jetstream(nc, { timeout: WAIT_MS })).create("example_cache", options));
}

export async function cached(cache, key, load) {
  try {
    const entry = await cache.get(key);
    if (entry?.operation === "PUT") return entry.string();
  } catch (error) {
    console.warn(`the cache cannot be read: ${error}`);
    return load(key);
  }
  const value = await load(key);
  await cache.put(key, value).catch((error) => console.warn(`the cache cannot be written: ${error}`));
  return value;
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const nc = await connect();
  const cache = await openCache(nc, 100_000);
  const rendered = new Set();

  function render(page) {
    rendered.add(page);
    return page.padEnd(10_000);
  }

  for (let n = 0; n < 20; n++) await cached(cache, `page.${n}`, render);
  for (const page of ["page.19", "page.0"]) {
    rendered.clear();
    await cached(cache, page, render);
    console.log(page, rendered.has(page) ? "was evicted" : "is cached");
  }

  await cache.destroy();
  await nc.close();
}
