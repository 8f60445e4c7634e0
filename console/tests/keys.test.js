import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { connect } from "@nats-io/transport-node";
import { freePort, HANG_MS } from "./server.js";

export default {
  async "a stored key changes an element only if it may write the bucket"({ serve, browse }) {
    const conf = `console: on, authorization { timeout: 600 }
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const server = await serve({ conf, login: { user: "app", pass: "x" } });
    const cache = await server.kvm.create("cache");
    const request = ["$JS.API.HW.REDIS.WRITE.KV_cache", "RPUSH jobs a b\r\n", { timeout: HANG_MS }];
    await server.nc.request(...request);
    const env = { NATS_URL: `nats://admin:secret@127.0.0.1:${server.port}` };
    for (const [name, grant, outcome] of [
      ["viewer", "--kv=cache:r", "key viewer lacks --kv cache:rw"],
      ["shop", "--redis=cache", "Deleted the element."],
    ]) {
      const words = ["key", "create", name, grant, "--json"];
      const key = JSON.parse(execFileSync(server.binary, words, { env }));
      const user = await browse(server.url);
      await user.visit("buckets", { name: "cache", item: "jobs" });
      await user.signIn(key.access_key, key.secret_key);
      await user.press("Delete element 0");
      await user.press("Delete");
      await user.sees(outcome);
    }
    assert.equal((await cache.get("jobs")).string(), '["b"]');
  },

  async "a stored key signs in, and sees only its bucket"({ start }) {
    const conf = `console: on, authorization { timeout: 600 }
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const { server, user } = await start({ conf, login: { user: "app", pass: "x" } });
    const flags = await server.kvm.create("flags");
    await flags.put("dark", "on");
    await server.kvm.create("vault");
    const env = { NATS_URL: `nats://admin:secret@127.0.0.1:${server.port}` };
    const words = ["key", "create", "viewer", "--kv", "flags:r", "--json"];
    const key = JSON.parse(execFileSync(server.binary, words, { env }));
    await user.visit("buckets");
    await user.press("Sign in");
    await user.fill("User", key.access_key);
    await user.fill("Password", key.secret_key);
    await user.confirm("Sign in");
    await user.sees("flags");
    await user.seesNo("vault");
    await user.follow("flags");
    await user.follow("dark");
    await user.seesValue("on");
    await flags.put("dark", "off");
    await user.seesValue("off");
    assert.doesNotMatch(server.log, /Publish Violation/);
    await user.reads(user.page.locator(".side .badge"), ["viewer"]);
    await user.visit("buckets");
    await user.press("New bucket");
    await user.fill("Name", "flags");
    await user.press("Create");
    await user.sees("flags exists already");
    await user.confirm("Cancel");
    await user.visit("buckets", { name: "vault" });
    await user.sees(/refuses this: key viewer lacks --kv vault:r.*it\.$/);
    await user.visit("messaging");
    await user.fill("Subjects", "events.>");
    await user.press("Subscribe");
    await user.sees("key viewer lacks --sub events.>");
  },

  async "an administrator creates a key, sees its secret once and revokes it"({ start }) {
    const port = await freePort();
    const conf = `console: on, s3 { listen: "127.0.0.1:${port}" }, authorization { timeout: 600 }, no_auth_user: app
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const { user } = await start({ conf });
    await user.visit("overview");
    await user.follow("Keys");
    await user.sees("Sign in as a user of the system account");
    await user.press("Sign in");
    await user.fill("User", "admin");
    await user.fill("Password", "secret");
    await user.confirm("Sign in");
    await user.sees("The S3 port is open");
    await user.press("New key");
    await user.fill("Name", "web");
    await user.fill("Object buckets", "photos");
    await user.press("Create");
    await user.sees("needs the access r, a, ra, w, rw or rwo");
    await user.fill("Object buckets", "photos:rw, logs:r");
    await user.fill("Expires after", "30d");
    await user.confirm("Create");
    await user.seesColumn("Keys", ["--bucket logs:r--bucket photos:rw"], 3);
    await user.seesColumn("Keys", /^\d{4}-/, 4);
    await user.seesFact("Secret", /^\w{40}$/);
    const [id, secret] = await user.page.locator("dd code").allTextContents();

    async function listBuckets() {
      const Expires = Math.floor(Date.now() / 1000) + 3600;
      const Signature = createHmac("sha1", secret)
        .update(`GET\n\n\n${Expires}\n/`)
        .digest("base64");
      const query = new URLSearchParams({ AWSAccessKeyId: id, Expires, Signature });
      return (await fetch(`http://127.0.0.1:${port}/?${query}`)).status;
    }
    assert.equal(await listBuckets(), 200);
    await user.press("Done");
    await user.seesNo(secret);
    await user.press("Revoke web");
    await user.confirm("Revoke");
    await user.sees("No stored keys");
    assert.equal(await listBuckets(), 403);
  },

  async "a key gets every kind of grant, then other grants and a new secret"({ start }) {
    const conf = `console: on, authorization { timeout: 600 }
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const { server, user } = await start({ conf, login: { user: "app", pass: "x" } });
    await server.kvm.create("flags");
    await server.jsm.streams.add({ name: "ORDERS", subjects: ["orders.>"] });
    const seesGrants = (grants) => user.reads(user.the("table", "Keys").locator("td p"), grants);
    const shownLogin = () => user.page.locator("dd code").allTextContents();
    async function order([user, pass]) {
      const servers = `127.0.0.1:${server.port}`;
      const client = await connect({ servers, user, pass, timeout: HANG_MS, reconnect: false });
      try {
        return (await client.request("orders.new", "", { timeout: HANG_MS })).json().seq;
      } finally {
        await client.close();
      }
    }
    await user.visit("buckets");
    await user.press("Sign in");
    await user.fill("User", "admin");
    await user.fill("Password", "secret");
    await user.confirm("Sign in");
    await user.sees("To see data, sign in with a key");

    await user.follow("Keys");
    await user.press("New key");
    await user.fill("Name", "shop");
    await user.press("Create");
    await user.sees("needs at least one grant");
    await user.fill("Key-value buckets", "flags:r,flgas:rw");
    await user.fill("Object buckets", "photos:rw");
    await user.fill("Streams", "ORDERS:rw");
    await user.fill("Publish to", "'orders.>', a,b");
    await user.fill("Subscribe to", "events.>");
    await user.fill("Redis databases", "jobs, cache");
    await user.fill("Expires after", "90d");
    await user.confirm("Create");
    await user.sees("check their spelling: --bucket photos --kv flgas");
    const kept = ["--bucket photos:rw", "--stream ORDERS:rw"];
    const published = ["--pub orders.>", "--pub a,b"];
    const last = ["--sub events.>", "--redis jobs", "--redis cache"];
    await seesGrants(["--kv flags:r", "--kv flgas:rw", ...kept, ...published, ...last]);
    const first = await shownLogin();
    assert.equal(await order(first), 1);

    await user.press("Rotate shop");
    await user.fill("Keep the old secret for", "0");
    await user.confirm("Rotate");
    await user.seesNo(first[1]);
    const second = await shownLogin();
    assert.equal(await order(second), 2);
    await assert.rejects(order(first), /Authorization Violation/);

    await user.press("Edit shop");
    await user.fill("Key-value buckets", "flags:rw");
    await user.fill("Publish to", "");
    await user.fill("Expires after", "never");
    await user.confirm("Save");
    await user.sees("cannot publish to stream ORDERS");
    await seesGrants(["--kv flags:rw", ...kept, ...last]);
    await user.seesColumn("Keys", ["never"], 4);
    await assert.rejects(order(second), /Permissions Violation for Publish to "orders.new"/);
    assert.deepEqual(await shownLogin(), second);
  },

  async "an edit of a key brings back no grant, and a revocation is explained"({ start, browse }) {
    const conf = `console: on, authorization { timeout: 600 }
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const { server, user } = await start({ conf, login: { user: "admin", pass: "secret" } });
    const stored = async () => (await server.api("HW.S3KEY.LIST")).keys[0];
    await user.visit("keys");
    await user.signIn("admin", "secret");
    await user.press("New key");
    await user.fill("Name", "web");
    await user.fill("Key-value buckets", "a:rw b:rw c:rw d:rw");
    await user.fill("Expires after", "6M");
    await user.press("Create");
    await user.reads(user.the("dialog", "New key").getByRole("alert"), /minutes or months/);
    await user.fill("Expires after", "");
    await user.confirm("Create");
    await user.seesFact("Secret", /^\w{40}$/);
    const [access_key, secret] = await user.page.locator("dd code").allTextContents();

    /** While the form is open, somebody else leaves the key only the buckets `kv`. */
    async function edit(label, text, kv) {
      await user.seesColumn(
        "Keys",
        RegExp(`^--kv ${(await stored()).kv.join("--kv ")}(?!--kv)`),
        3,
      );
      await user.press("Edit web");
      await user.fill(label, text);
      await server.api("HW.S3KEY.UPDATE", { access_key, kv });
    }
    await edit("Expires after", "30d", ["a:rw", "b:rw", "c:rw"]);
    await user.confirm("Save");
    assert.deepEqual((await stored()).kv, ["a:rw", "b:rw", "c:rw"]);
    assert.ok((await stored()).expires);
    await edit("Subscribe to", "news", ["a:rw", "b:rw"]);
    await user.confirm("Save");
    assert.deepEqual([(await stored()).kv, (await stored()).sub], [["a:rw", "b:rw"], ["news"]]);
    await edit("Key-value buckets", "a:rw b:rw e:r", ["a:r"]);
    await user.press("Save");
    await user.sees("Somebody changed kv meanwhile");
    await user.confirm("Cancel");
    assert.deepEqual((await stored()).kv, ["a:r"]);

    const holder = await browse(server.url);
    await holder.visit("buckets");
    await holder.signIn(access_key, secret);
    await user.sees(secret);
    await user.press("Revoke web");
    await user.confirm("Revoke");
    await user.seesNo(secret);
    await holder.sees("the server refuses the login web");
  },
};
