import assert from "node:assert/strict";
import { headers } from "@nats-io/nats-core";
import { fillShop } from "./shop.js";

export default {
  async "what users wrote stays text in every view"({ start }) {
    const text = "<img onerror=alert(1) src=x>";
    const key = "<img/onerror='alert(1)'/src=x>#?&%"; // a subject cannot have blanks
    const { server, user } = await start();
    const header = headers();
    header.set("Note", text);
    await server.kvm.create("b");
    await server.js.publish(`$KV.b.${key}`, JSON.stringify({ [text]: text }), { headers: header });
    await server.jsm.consumers.add("KV_b", {
      durable_name: "c",
      description: text,
      ack_policy: "explicit",
    });
    const store = await server.objm.create("o", { description: text });
    await store.putBlob(
      { name: text, description: text, metadata: { [text]: text } },
      Buffer.from(text),
    );
    for (const [view, name, link, check] of [
      ["buckets", "b", key, () => user.seesValue(`{\n  "${text}": "${text}"\n}`)],
      ["objects", "o", text, () => user.seesValue(text, "Preview")],
      ["streams", "KV_b", "1", () => user.seesFact("Note", text)],
      ["consumers", "", "c", () => user.seesFact("Description", text)],
    ]) {
      await user.visit(view, { name });
      await user.follow(link);
      await check();
      assert.equal(await user.page.locator("main img").count(), 0);
    }
    await user.visit("buckets", { name: `${text}\r\nPING` });
    await user.sees("no valid subject");
  },

  async "a value is edited with the keyboard alone"({ start }) {
    const { server, user } = await start();
    await fillShop(server);
    const { keyboard } = user.page;
    const tabTo = async (role, name) => {
      for (let presses = 0; presses < 40; presses++) {
        if (await user.the(role, name).evaluate((element) => element === document.activeElement))
          return;
        await keyboard.press("Tab");
      }
      assert.fail(`Tab does not reach ${name}`);
    };
    await user.visit("buckets");
    await tabTo("link", "config");
    await keyboard.press("Enter");
    await user.sees("flags.");
    await keyboard.type("/shop.c");
    await user.seesColumn("Keys", ["shop.checkout", "shop.currency"]);
    await tabTo("link", "shop.checkout");
    await keyboard.press("ArrowDown");
    await keyboard.press("Enter");
    await tabTo("button", "Edit");
    await keyboard.press("Enter");
    await keyboard.press("Control+a");
    await keyboard.type("EUR/USD");
    await keyboard.press("Control+Enter");
    await user.seesValue("EUR/USD");
    assert.equal(
      (await (await server.kvm.open("config")).get("shop.currency")).string(),
      "EUR/USD",
    );
  },

  async "every view fits a phone, which may be dark or light"({ serve, browse }) {
    const server = await serve();
    await fillShop(server);
    const user = await browse(server.url, {
      viewport: { width: 360, height: 700 },
      hasTouch: true,
      colorScheme: "dark",
    });
    await user.visit("overview");
    for (const [link, text] of [
      ["Overview", "Stored on"],
      ["Key-value", "config"],
      ["config", "flags."],
      ["shop.", "banner"],
      ["checkout", "timeout_ms"],
      ["← Back to the list", "banner"],
      ["Objects", "assets"],
      ["assets", "terms.md"],
      ["logo.svg", "SHA-256"],
      ["Streams", "ORDERS"],
      ["ORDERS", "orders.eu"],
      ["Details", "When full"],
      ["Consumers", "billing"],
      ["billing", "Ack floor"],
      ["Clients", "Holdwater console"],
      ["Holdwater console", "Library"],
      ["Messaging", "Subscribe to a subject"],
      ["Events", "No events yet"],
    ]) {
      await user.follow(link);
      await user.sees(text);
      assert.equal(await user.page.evaluate(() => document.documentElement.scrollWidth), 360, link);
    }
    const red = () =>
      user.page.evaluate(() => Number(/\d+/.exec(getComputedStyle(document.body).backgroundColor)));
    assert.ok((await red()) < 50);
    await user.press("Light or dark");
    await user.page.reload();
    assert.ok((await red()) > 200);
  },
};
