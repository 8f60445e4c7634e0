// Keyv, with a store on each server.
import assert from "node:assert/strict";
import { setTimeout } from "node:timers/promises";
import KeyvRedis from "@keyv/redis";
import Keyv from "keyv";
import { urls } from "./settings.mjs";

function open(url, namespace) {
  const keyv = new Keyv(new KeyvRedis(url), { namespace });
  keyv.on("error", (error) => {
    console.error(error);
    process.exit(1);
  });
  return keyv;
}

const [one, two, three] = urls.map((url) => open(url, "shop"));
const other = open(urls[0], "blog");
const cart = { items: ["tea", "größe"], total: 7.5 };
assert.equal(await one.set("cart", cart), true);
assert.deepEqual(await two.get("cart"), cart);
await other.set("cart", "of the blog");

const pages = Array.from({ length: 120 }, (_, n) => ({ key: `page ${n}`, value: n, ttl: 3_600_000 }));
assert.deepEqual(await two.setMany(pages), pages.map(() => true));
assert.deepEqual(await three.getMany(["page 0", "missing", "page 119"]), [0, undefined, 119]);
assert.deepEqual(await one.hasMany(["page 1", "missing"]), [true, false]);
assert.deepEqual([await one.delete("page 1"), await two.delete("page 1")], [true, false]);
await two.deleteMany(["page 2", "page 3"]);
const listed = new Map(await Array.fromAsync(three.iterator()));
assert.deepEqual([listed.size, listed.get("cart"), listed.get("page 4"), listed.has("page 2")], [118, cart, 4, false]);

// Keyv hides an expired value by itself, so this asks its store.
assert.equal(await one.set("brief", "x", 300), true);
while (await two.store.has("brief")) await setTimeout(50);

await three.clear();
assert.deepEqual(await Array.fromAsync(one.iterator()), []);
assert.equal(await other.get("cart"), "of the blog");
process.exit(0);
