import assert from "node:assert/strict";
import { until } from "./server.js";

async function withBucket(start, entries) {
  const { server, user } = await start();
  const kv = await server.kvm.create("b", { history: 10 });
  for (const [key, value] of entries) await server.js.publish(`$KV.b.${key}`, value);
  return { server, user, kv };
}

export default {
  async "a bucket of a million keys is browsed and searched page by page"({ start }) {
    const { server, user, kv } = await withBucket(start, []);
    const id = (n) => String(n).padStart(7, "0");
    for (let n = 1; n <= 1e6; n++) {
      if (n % 10_000) server.nc.publish(`$KV.b.users.${id(n)}`, "v");
      else await kv.put(`users.${id(n)}`, `value ${n}`);
    }
    await kv.put("zone", "last");
    let received = 0;
    user.page.on("websocket", (socket) =>
      socket.on("framereceived", ({ payload }) => (received += payload.length)),
    );
    const page = (first) => Array.from({ length: 50 }, (_, i) => id(first + i));
    await user.visit("buckets", { name: "b" });
    await user.sees("1,000,001 keys");
    await user.seesColumn("Keys", ["users.", "zone"]);
    await user.follow("users.");
    await user.seesColumn("Keys", page(1));
    await user.press("Next");
    await user.seesColumn("Keys", page(51));
    await user.press("Previous");
    await user.seesColumn("Keys", page(1));
    await user.fill("Filter keys", "0990000");
    await user.follow("0990000");
    await user.seesValue("value 990000");
    assert.ok(received > 0 && received < 1e6, `the page read ${received} bytes`);
  },

  async "a bucket is created, written, compared, rolled back and deleted"({ start }) {
    const { server, user } = await start();
    await user.visit("buckets");
    await user.sees("No buckets yet");
    await user.press("New bucket");
    await user.fill("Name", "b");
    await user.confirm("Create");
    await user.press("New key");
    await user.fill("Key", "app color");
    await user.fill("Value", '{"color":"blue","size":1}');
    await user.press("Save");
    await user.sees("no valid subject");
    await user.fill("Key", "app.color");
    await user.confirm("Save");
    await user.press("Edit");
    await user.fill("Value", '{"color":"grün","size":1}');
    await user.confirm("Save");
    const kv = await server.kvm.open("b");
    assert.equal((await kv.get("app.color")).json().color, "grün");
    await user.the("combobox", "Compare with").selectOption("1");
    await user.reads(user.page.locator("del, ins"), [
      '-   "color": "blue",',
      '+   "color": "grün",',
    ]);
    await user.press("Delete");
    await user.confirm("Delete");
    assert.equal((await kv.get("app.color")).operation, "DEL");
    await user.sees("No keys here");
    await user.the("checkbox", "Deleted keys").check();
    await user.seesColumn("Keys", ["deleted"], 2);
    await user.seesColumn("History", ["3", "2", "1"]);
    await user.press("Revision 1");
    await user.press("Roll back to 1");
    await user.confirm("Roll back");
    assert.equal((await kv.get("app.color")).string(), '{"color":"blue","size":1}');
    await user.follow("Details");
    await user.press("Delete bucket");
    await user.press("Delete");
    await user.sees("Type b to confirm");
    await user.fill("Type its name", "b");
    await user.confirm("Delete");
    await user.sees("No buckets yet");
  },

  async "values are shown as they are, and an edit keeps their bytes"({ start }) {
    const values = {
      "a.json": '{"n":12345678901234567890,"1":[]}',
      "a.bytes": Buffer.from([0, 255, 65]),
      "w.dos": "\ufeffa\r\nb\r\n",
      "w.mixed": "a\r\nb\n",
    };
    const { user, kv } = await withBucket(start, Object.entries(values));
    await user.visit("buckets", { name: "b" });
    await user.fill("Filter keys", "a.*");
    await user.seesColumn("Keys", ["a.bytes", "a.json"]);
    await user.follow("a.json");
    await user.seesValue('{\n  "n": 12345678901234567890,\n  "1": []\n}');
    await user.press("Text");
    await user.seesValue(values["a.json"]);
    await user.follow("a.bytes");
    await user.seesValue(/^000000 +00 ff 41 +\.\.A$/);
    for (const [item, value] of Object.entries(values)) {
      await user.visit("buckets", { name: "b", item });
      await user.the("heading", item).waitFor();
      await user.press("Edit");
      await user.confirm("Save");
      const entry = await kv.get(item);
      assert.ok(entry.revision > 4);
      assert.deepEqual(Buffer.from(entry.value), Buffer.from(value));
    }
  },

  async "a lost race writes nothing and shows both values"({ start }) {
    const { user, kv } = await withBucket(start, [
      ["k", "first"],
      ["k", "second"],
    ]);
    await user.visit("buckets", { name: "b", item: "k" });
    await user.press("Revision 1");
    await user.press("Roll back to 1");
    for (const [theirs, button] of [
      ["third", "Roll back"],
      ["fourth", "Roll back anyway"],
    ]) {
      await kv.put("k", theirs);
      await user.press(button);
      await user.seesValue(theirs, "On the server");
      await user.seesValue("first", "Yours");
      assert.equal((await kv.get("k")).string(), theirs);
    }
    await user.confirm("Roll back anyway");
    assert.equal((await kv.get("k")).string(), "first");
    await user.press("New key");
    await user.fill("Key", "k");
    await user.press("Save");
    await user.sees("This key exists already");
    await user.press("Back to my draft");
    await user.fill("Key", "other");
    await user.confirm("Save");
    assert.equal((await kv.get("other")).operation, "PUT");
  },

  async "a bucket is shown as it was at a time"({ start }) {
    const { user, kv } = await withBucket(start, [
      ["gone", "x"],
      ["k", "old"],
    ]);
    const then = Date.now();
    await until(() => Date.now() > then + 1000);
    await Promise.all([kv.put("k", "new"), kv.put("later", "x"), kv.delete("gone")]);
    await user.visit("buckets", { name: "b", item: "k" });
    await user.seesValue("new");
    await user.fillTime("As of", then);
    await user.seesColumn("Keys", ["gone", "k"]);
    await user.seesValue("old");
    await user.fillTime("As of", then + 86400e3);
    await user.sees("still in the server's future");
    await user.follow("Back to now");
    await user.seesColumn("Keys", ["k", "later"]);
  },

  async "a watch and a draft survive a restart of the server"({ start }) {
    const { server, user, kv } = await withBucket(start, [["before", "0"]]);
    await user.visit("buckets", { name: "b", tab: "Watch" });
    await user.sees("Waiting for changes");
    await kv.put("k", "1");
    await kv.delete("k");
    await user.seesColumn("Changes", ["deleted", "1"], 2);
    await user.press("New key");
    await user.fill("Key", "draft");
    await user.fill("Value", "kept");
    await server.kill();
    await user.sees("Offline");
    await user.press("Save");
    await user.sees("not connected");
    await server.start();
    await server.js.publish("$KV.b.k", "2");
    await user.seesColumn("Changes", ["2", "deleted", "1"], 2);
    await user.seesNo("connection to the server is lost");
    await user.confirm("Save");
    await user.seesValue("kept");
    await server.js.publish("$KV.b.draft", "changed by another");
    await user.seesValue("changed by another");
  },

  async "a watch keeps up with a burst and resumes where it paused"({ start }) {
    const { server, user, kv } = await withBucket(start, []);
    await user.visit("buckets", { name: "b", tab: "Watch", filter: "a.>" });
    await user.sees("Waiting for changes");
    for (let n = 1; n <= 3000; n++) server.nc.publish(`$KV.b.a.${n}`, Buffer.alloc(2000, "x"));
    await user.seesColumn("Changes", /^a\.3000\|.*\|a\.2801$/);
    await user.press("Pause");
    await Promise.all([kv.put("other", "x"), kv.put("a.meanwhile", "x")]);
    await user.press("Resume");
    await user.seesColumn("Changes", /^a\.meanwhile\|a\.3000\|/);
  },

  async "a search and a watch find keys as people type them"({ start }) {
    const keys = ["cart_12345", "cart_99", "old_cart_1234", "users.ann", "users.bob"];
    const { user, kv } = await withBucket(
      start,
      keys.map((key) => [key, "v"]),
    );
    for (const [folder, filter, found] of [
      ["", "cart_1234*", ["cart_12345"]],
      ["", "an*", ["users.ann"]],
      ["", "cart*99", ["cart_99"]],
      ["users.", "users.bob", ["bob"]],
    ]) {
      await user.visit("buckets", { name: "b", folder, filter });
      await user.seesColumn("Keys", found);
    }
    await user.fill("Filter keys", "cart_99");
    await user.follow("Search all folders");
    await user.seesColumn("Keys", ["cart_99"]);
    await user.fill("Filter keys", ">.x");
    await user.sees("> for all parts up to the end");

    await user.visit("buckets", { name: "b", tab: "Watch", filter: "users.a" });
    await user.sees("Waiting for changes");
    for (const key of ["users.al", "users.bob", "cart_1", "users.ann"]) await kv.put(key, "w");
    await user.seesColumn("Changes", ["users.ann", "users.al"]);
    await user.fill("Keys to watch", ">.x");
    await user.sees("> for all parts up to the end");
  },

  async "a bucket that exists is not created, and one that is gone takes no key"({ start }) {
    const { user, server } = await start();
    await user.visit("buckets");
    await user.press("New bucket");
    await user.fill("Name", "b");
    await user.confirm("Create");
    await user.sees("No keys here");
    await user.follow("Key-value");
    await user.press("New bucket");
    await user.fill("Name", "b");
    await user.press("Create");
    await user.sees("b exists already");
    await user.confirm("Cancel");
    await user.follow("b");
    await user.press("New key");
    await user.fill("Key", "k");
    await server.jsm.streams.delete("KV_b");
    await user.press("Save");
    await user.sees("$KV.b.k was deleted");
  },

  async "a dialog stays with its page, and asks before a draft is lost"({ start }) {
    const { server, user } = await withBucket(start, []);
    await server.kvm.create("other");
    const { page } = user;
    const isClosed = () => page.locator("dialog").waitFor({ state: "detached" });
    await user.visit("buckets", { name: "other" });
    await user.the("heading", "Key-value / other").waitFor();
    await user.visit("buckets", { name: "b" });
    await user.the("heading", "Key-value / b").waitFor();
    await user.press("New key");
    await user.the("dialog", "New key").waitFor();
    await page.goBack();
    await isClosed();
    await page.goForward();
    await user.the("heading", "Key-value / b").waitFor();

    await user.press("New key");
    await user.fill("Value", "draft");
    await page.keyboard.press("Escape");
    await page.keyboard.press("Escape");
    await user.press("Keep editing");
    await page.evaluate(() => history.back());
    await user.sees("Discard what you typed?");
    await until(() => page.url().endsWith("name=b"));
    assert.equal(await user.the("textbox", "Value").inputValue(), "draft");
    await user.confirm("Discard");
  },
};
