// Makes the pictures of docs/guide/console.md. The argument is the server's binary.
import { fileURLToPath } from "node:url";
import { launch, User } from "./browser.js";
import { Server } from "./server.js";
import { fillShop, order } from "./shop.js";

const TRAFFIC_STEPS = 150;
const binary = process.argv[2] ?? "build/src/server/holdwater";
const server = new Server(binary, { conf: "console: on, server_name: shop-1" });
const browser = await launch();
try {
  await fillShop(await server.start());
  const user = await User.open(browser, server.url, {
    viewport: { width: 1160, height: 690 },
    timezoneId: "UTC",
  });
  const shoot = async (name, colorScheme) => {
    await user.page.emulateMedia({ colorScheme });
    await user.page.screenshot({
      path: fileURLToPath(new URL(`../../docs/guide/console/${name}.png`, import.meta.url)),
    });
  };

  await user.visit("overview");
  server.nc.subscribe("orders.eu.>", { callback() {} });
  let id = 50;
  for (let step = 0; step < TRAFFIC_STEPS; step++) {
    await Promise.all(
      Array.from({ length: 50 + 30 * Math.sin(step / 11) }, () => order(server.js, ++id)),
    );
    await user.page.waitForTimeout(150);
  }
  await shoot("overview", "light");

  await user.visit("buckets", { name: "config", folder: "shop.", item: "shop.checkout" });
  await user.the("combobox", "Compare with").selectOption("9");
  await user.sees("shipping");
  await shoot("buckets", "dark");

  await user.visit("objects", { name: "assets", item: "logo.svg" });
  await user.the("img", "Preview").waitFor();
  await shoot("objects", "dark");

  await server.jsm.consumers.update("ORDERS", "billing", { max_ack_pending: 1 });
  const billing = await server.js.consumers.get("ORDERS", "billing");
  for (let n = 0; n < 41; n++) await (await billing.next()).ackAck();
  (await billing.next()).nak();
  await billing.next();
  await user.visit("consumers", { item: "ORDERS.billing" });
  await user.sees("Skip message 42");
  await shoot("consumers", "light");
} finally {
  await browser.close();
  await server.remove();
}
