// Sample data of a small shop, for screenshots and for tests that walk through all views.
import { readFileSync } from "node:fs";

export function order(js, id) {
  const subject = `orders.${["eu", "us", "asia"][id % 3]}.${["new", "paid", "new", "shipped"][id % 4]}`;
  const body = {
    id,
    total: ((id * 7919) % 20000) / 100,
    currency: "EUR",
    items: [`sku-${id % 97}`],
  };
  return js.publish(subject, JSON.stringify(body), { msgID: `order-${id}` });
}

export async function fillShop({ js, jsm, kvm, objm }) {
  const config = await kvm.create("config", { history: 10 });
  for (const key of [
    "flags.search",
    "shop.prices.eu",
    "shop.regions.us",
    "shop.banner",
    "shop.currency",
    "shop.shipping",
    "shop.tax",
  ])
    await config.put(key, "on");
  for (const [retries, wallets] of [
    [1, false],
    [3, false],
    [5, true],
  ])
    await config.put(
      "shop.checkout",
      JSON.stringify({ provider: "cards", timeout_ms: 2500, retries, wallets }),
    );

  const assets = await objm.create("assets", { description: "Pictures and exports" });
  const logo = readFileSync(new URL("../src/icon.svg", import.meta.url), "utf8").replace(
    "<svg",
    '<svg width="160" height="160"',
  );
  await assets.link(
    "logo-current",
    await assets.putBlob({ name: "logo.svg", metadata: { team: "design" } }, Buffer.from(logo)),
  );
  for (const [name, bytes] of [
    ["catalog.csv", 48e3],
    ["exports/orders.json", 900e3],
    ["manual.txt", 210e3],
    ["terms.md", 5e3],
  ])
    await assets.putBlob({ name }, Buffer.alloc(bytes, "text\n"));

  await jsm.streams.add({ name: "ORDERS", subjects: ["orders.>"], max_msgs: 100_000 });
  for (const durable_name of ["billing", "shipping"])
    await jsm.consumers.add("ORDERS", { durable_name, ack_policy: "explicit" });
  await Promise.all(Array.from({ length: 50 }, (_, i) => order(js, i + 1)));
}
