import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { createHmac } from "node:crypto";
import { freePort } from "./server.js";

export default {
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
  },

  async "an administrator creates an S3 key, sees its secret once and revokes it"({ start }) {
    const port = await freePort();
    const conf = `console: on, s3 { listen: "127.0.0.1:${port}" }, authorization { timeout: 600 }, no_auth_user: app
accounts { A { jetstream: on, users: [{ user: app, password: x }] }, $SYS { users: [{ user: admin, password: secret }] } }`;
    const { user } = await start({ conf });
    await user.visit("overview");
    await user.follow("S3 keys");
    await user.sees("Sign in as a user of the system account");
    await user.press("Sign in");
    await user.fill("User", "admin");
    await user.fill("Password", "secret");
    await user.confirm("Sign in");
    await user.sees("The S3 port is open");
    await user.press("New key");
    await user.fill("Name", "web");
    await user.fill("Buckets", "photos");
    await user.press("Create");
    await user.sees("needs the access r, a, ra, w, rw or rwo");
    await user.fill("Buckets", "photos:rw, logs:r");
    await user.fill("Expires after", "30d");
    await user.confirm("Create");
    await user.seesColumn("S3 keys", ["logs:r photos:rw"], 4);
    await user.seesColumn("S3 keys", /^\d{4}-/, 5);
    await user.seesFact("Secret key", /^\w{40}$/);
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
};
