import assert from "node:assert/strict";
import { HANG_MS, serveCluster, until } from "./server.js";
import { fillShop } from "./shop.js";

const ask = async ({ nc }, call, body) =>
  (await nc.request(`$JS.API.${call}`, body, { timeout: HANG_MS })).string();

export default {
  async "a replicated stream and its consumers are created, edited and deleted"({ serve, browse }) {
    const [{ js, jsm }, { url }] = await serveCluster(serve);
    await until(() => jsm.streams.add({ name: "OTHER", num_replicas: 3 }).catch(() => null));
    const user = await browse(url);
    await user.visit("streams");
    await user.press("New stream");
    await user.fill("Name", "S");
    await user.fill("Subjects", "s.>");
    await user.fill("Maximum size", "1.5 MiB");
    await user.choose("When full, discard", "new");
    await user.fill("Time to live", "90");
    await user.press("Create");
    await user.sees('Time to live: "90" is not a number with a unit');
    await user.fill("Time to live", "1h 30m");
    await user.confirm("Create");
    const { config } = await jsm.streams.info("S");
    assert.deepEqual(
      [config.num_replicas, config.max_bytes, config.max_age, config.discard],
      [3, 1.5 * 2 ** 20, 5400e9, "new"],
    );
    await user.press("Configure");
    await user.fill("Maximum size", "");
    await user.confirm("Save");
    assert.deepEqual((await jsm.streams.info("S")).config, { ...config, max_bytes: -1 });

    for (let n = 1; n <= 5; n++) await js.publish(`s.${n}`);
    await user.follow("2");
    await user.press("Delete");
    await user.confirm("Delete");
    await user.select("1", "4");
    await user.press("Delete selected");
    await user.confirm("Delete");
    await user.seesColumn("Messages", ["5", "3"]);

    await user.follow("Consumers");
    await user.press("New consumer");
    await user.fill("Stream", "S");
    await user.fill("Name", "c");
    await user.fill("Filter subjects", "s.*");
    await user.choose("Deliver", "by_start_sequence");
    await user.fill("Start sequence", "4");
    await user.confirm("Create");
    await user.seesFact("Pending", "1");
    const { filter_subject, ...before } = (await jsm.consumers.info("S", "c")).config;
    assert.deepEqual([filter_subject, before.ack_policy], ["s.*", "explicit"]);
    await user.press("Edit");
    await user.fill("Filter subjects", "s.5 s.6");
    await user.confirm("Save");
    assert.deepEqual((await jsm.consumers.info("S", "c")).config, {
      ...before,
      filter_subjects: ["s.5", "s.6"],
    });
    await user.press("Delete");
    await user.confirm("Delete");
    await user.sees("No consumers yet");

    await user.follow("Streams");
    await user.select("S");
    await user.press("Delete selected");
    await user.press("Delete");
    await user.sees("Type delete to confirm");
    await user.fill("Type delete", "delete");
    await user.confirm("Delete");
    await user.seesColumn("Streams", ["OTHER"]);
  },

  async "an edit keeps other fields, 64-bit numbers and what others changed meanwhile"({ start }) {
    const { server, user } = await start();
    const config = (description) => `{"name":"S","subjects":["a,b"],"description":"${description}",
      "max_msgs":9223372036854775807,"metadata":{"x":"}, \\"["},"republish":{"src":">","dest":"copy.>"}}`;
    await ask(server, "STREAM.CREATE.S", config("first"));
    const before = (await server.jsm.streams.info("S")).config;
    await user.visit("streams", { name: "S" });
    await user.press("Configure");
    await user.fill("Description", "mine");
    await ask(server, "STREAM.UPDATE.S", config("theirs"));
    await user.press("Save");
    await user.sees("Somebody changed description meanwhile");
    await user.fill("Description", "first");
    await user.fill("Time to live", "1m");
    await user.press("JSON");
    const json = await user.page.locator("textarea").inputValue();
    await user.fill("Configuration as JSON", "[]");
    await user.press("Save");
    await user.sees("must be a JSON object");
    await user.fill(
      "Configuration as JSON",
      json.replace('"deny_delete": false', '"deny_delete": true'),
    );
    await user.press("Form");
    await user.confirm("Save");
    const info = await ask(server, "STREAM.INFO.S");
    assert.match(info, /9223372036854775807/);
    assert.deepEqual(JSON.parse(info).config, {
      ...before,
      description: "theirs",
      max_age: 60e9,
      duplicate_window: 60e9,
      deny_delete: true,
    });
  },

  async "keys show their expiry, and deleting many spares one that has changed"({ serve, browse }) {
    const [server, { url }] = await serveCluster(serve);
    const kv = await until(() => server.kvm.create("b", { replicas: 3 }).catch(() => null));
    for (const key of ["a", "b", "c"]) await kv.put(key, "1");
    const user = await browse(url);
    await user.visit("buckets", { name: "b" });
    await user.press("Configure");
    await user.fill("Time to live", "200d");
    await user.choose("Allow a TTL per key", "yes");
    await user.confirm("Save");
    await user.sees("keys live 200 d");
    await user.press("New key");
    await user.fill("Key", "d");
    await user.fill("Time to live", "7d");
    await user.confirm("Save");
    await ask(server, "HW.TOUCH.KV_b", '{"subject":"$KV.b.b","ttl":"48h"}');
    await ask(server, "HW.TOUCH.KV_b", '{"subject":"$KV.b.c","ttl":"never"}');
    await user.press("Edit");
    await user.confirm("Save");
    await user.seesColumn("Keys", ["in 200 d", "in 2 d", "–", "in 7 d"], 4);
    await user.select("all");
    await user.press("Delete selected");
    await kv.put("b", "2");
    await user.press("Delete");
    await user.seesValue("b: Somebody changed this key first.", "To delete");
    await user.confirm("Cancel");
    await user.seesColumn("Keys", ["b"]);
    await user.follow("Key-value");
    await user.seesColumn("Key-value", ["200 d"], 4);
  },

  async "objects are sorted, uploaded and deleted by folder"({ start }) {
    const { server, user } = await start();
    const store = await server.objm.create("o");
    for (const [name, bytes] of Object.entries({ "a/b/x": 4, "a/y": 3, ab: 9, z: 1 }))
      await store.putBlob({ name }, Buffer.alloc(bytes));
    await user.visit("objects", { name: "o" });
    await user.seesColumn("Objects", ["a/", "ab", "z"]);
    await user.press("Size");
    await user.seesColumn("Objects", ["", "1 B", "9 B"], 2);
    await user.follow("a/");
    await user.seesColumn("Objects", ["b/", "y"]);
    await user.page
      .locator("input[type=file]")
      .setInputFiles({ name: "new", buffer: Buffer.from("1"), mimeType: "text/plain" });
    await user.seesColumn("Objects", ["b/", "new", "y"]);
    await user.follow("o");
    await user.fill("Filter objects", "x");
    await user.seesColumn("Objects", ["a/b/x"]);
    await user.fill("Filter objects", "");
    await user.select("a/");
    await user.press("Delete selected");
    await user.seesValue("a/b/x\na/new\na/y", "To delete");
    await user.confirm("Delete");
    assert.deepEqual(
      (await store.list()).map(({ name }) => name),
      ["ab", "z"],
    );
  },

  async "administration needs the user's permissions, and a read-only page offers none"({ start }) {
    const conf = `no_auth_user: limited, authorization { timeout: 600, users: [
      { user: admin, password: secret }
      { user: limited, password: x, permissions: { subscribe: "_INBOX.>", publish: [
        "$JS.API.STREAM.INFO.*", "$JS.API.CONSUMER.LIST.*", "$JS.API.CONSUMER.DELETE.*.billing",
        "$JS.API.CONSUMER.CREATE.ORDERS.*.orders.eu.>"] } } ] }`;
    const { server, user } = await start({
      conf: `console: on, ${conf}`,
      login: { user: "admin", pass: "secret" },
    });
    await fillShop(server);
    const isRefused = async (button, subject) => {
      await user.press(button);
      await user.sees(`may not publish to ${subject}`);
      await user.confirm("Cancel");
    };
    await user.visit("streams", { name: "ORDERS", tab: "Consumers" });
    await user.press("Configure");
    await isRefused("Save", "$JS.API.STREAM.UPDATE.ORDERS");
    await user.select("all");
    await user.press("Delete selected");
    await isRefused("Delete", "$JS.API.CONSUMER.DELETE.ORDERS.shipping");
    await user.press("New consumer");
    await user.fill("Name", "eu");
    await user.fill("Filter subjects", "orders.eu.>");
    await user.confirm("Create");
    await user.seesColumn("Consumers", ["eu", "shipping"]);
    await user.follow("Messaging");
    for (const action of ["Publish", "Request"]) {
      await user.press(action);
      await user.fill("Subject", "secret");
      await isRefused("Send", "secret");
    }
    await user.follow("Events");
    await user.sees("may not subscribe to $JS.EVENT");
    await user.follow("Clients");
    await user.sees("may not publish to $SYS.REQ.ACCOUNT.PING.CONNZ");

    server.reload(conf);
    await user.seesColumn("Clients", /^Client \d+$/);
    for (const [view, name, text] of [
      ["streams", "", "ORDERS"],
      ["streams", "ORDERS", "When full"],
      ["consumers", "", "shipping"],
      ["messaging", "", "any subject"],
      ["events", "", "What happens"],
    ]) {
      await user.visit(view, { name });
      await user.sees(text);
      await user.sees("monitoring figures only");
      await user.reads(
        user.page.locator("main :is(button, [type=checkbox]):not(th button, details *)"),
        [],
      );
    }
  },
};
