import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { nkeyAuthenticator, nkeys } from "@nats-io/nats-core";
import { freePort } from "./server.js";
import { fillShop } from "./shop.js";

const BANNER = { name: "config", item: "shop.banner" };
const USERS = `console: on
authorization { timeout: 600, users: [
  { user: admin, password: secret }
  { user: reader, password: secret, permissions: { subscribe: "_READER.>",
    publish: ["$JS.API.STREAM.INFO.*", "$JS.API.STREAM.MSG.GET.*", "$JS.API.HW.KEYS.*"] } }
] }`;

export default {
  async "without a login the console shows figures, and with one it has that user's rights"({
    start,
  }) {
    const { server, user } = await start({ conf: USERS, login: { user: "admin", pass: "secret" } });
    await fillShop(server);
    await user.visit("consumers", { item: "ORDERS.billing" });
    await user.seesFact("Pending", "50");
    await user.reads(user.page.locator("main button:not(th *)"), ["Sign in"]);
    await user.follow("Key-value");
    await user.seesColumn("Key-value", ["config"]);
    assert.doesNotMatch(server.log, /authentication error/i);
    await user.press("Sign in");
    await user.fill("User", "reader");
    await user.fill("Password", "wrong");
    await user.press("Sign in");
    await user.sees("refused this login");
    await user.fill("Password", "secret");
    await user.page.getByText("More", { exact: true }).click();
    await user.fill("Inbox prefix", "_READER");
    await user.confirm("Sign in");
    await user.sees("may not publish to $JS.API.STREAM.LIST");
    await user.fill("Filter by name", "config");
    await user.follow("Open config");
    await user.follow("shop.");
    await user.follow("banner");
    await user.seesValue("on");
    await user.press("Delete");
    await user.press("Delete");
    await user.sees("may not publish to $KV.config.shop.banner");
    await user.confirm("Cancel");
    assert.equal(
      await user.page.evaluate(
        () => localStorage.length + sessionStorage.length + document.cookie.length,
      ),
      0,
    );
    await user.press("Sign out");
    await user.sees("monitoring figures only");
  },

  async "the viewer of docs/reference/console.md sees everything"({ start }) {
    const manual = readFileSync(
      new URL("../../docs/reference/console.md", import.meta.url),
      "utf8",
    );
    const [viewer] = /\{ user: viewer.*?\} \}/s.exec(manual);
    const conf = `VIEWER_PASSWORD: x, console: on, no_auth_user: viewer
      authorization { timeout: 600, users: [{ user: admin, password: secret }, ${viewer}] }`;
    const { server, user } = await start({ conf, login: { user: "admin", pass: "secret" } });
    await fillShop(server);
    await user.visit("buckets", BANNER);
    await user.seesValue("on");
    await user.sees("flags.");
    await user.visit("objects", { name: "assets", item: "terms.md" });
    await user.seesValue(/^text/, "Preview");
    await user.visit("consumers");
    await user.seesColumn("Consumers", ["billing", "shipping"]);
    await user.visit("clients");
    await user.sees("Holdwater console");
    await user.visit("events");
    await user.sees(/^live$/);
    await user.visit("buckets", { name: "config", tab: "Watch" });
    await user.sees("may not publish to $JS.API.CONSUMER.CREATE.KV_config");
  },

  async "a key file and a token sign in, and a withdrawn login signs out"({ start }) {
    const key = nkeys.createUser();
    const conf = (who) => `console: on\nauthorization { timeout: 600, ${who} }`;
    const { server, user } = await start({
      conf: conf(`users: [{ nkey: ${key.getPublicKey()} }]`),
      login: { authenticator: nkeyAuthenticator(key.getSeed()) },
    });
    await fillShop(server);
    await user.visit("buckets", BANNER);
    await user.press("Sign in");
    await user.press("Key file");
    const buffer = Buffer.from(`\ufeff${Buffer.from(key.getSeed())}\r\n`);
    await user.page
      .getByLabel("Credentials or seed")
      .setInputFiles({ name: "user.nk", mimeType: "text/plain", buffer });
    await user.confirm("Sign in");
    await user.seesValue("on");
    server.reload(conf("token: sesame"));
    await user.sees("monitoring figures only");
    await user.press("Sign in");
    await user.press("Token");
    await user.fill("Token", "sesame");
    await user.confirm("Sign in");
    await user.seesValue("on");
  },

  async "an open page follows the console option through reloads"({ start }) {
    const { server, user } = await start({ conf: "" });
    await fillShop(server);
    await user.visit("buckets", BANNER);
    await user.sees("console: on");
    await user.seesFact("Messages", /^10 /);
    server.reload("console: on");
    await user.seesValue("on");
    server.reload("console: off");
    await user.sees("switched off");
  },

  async "the console uses a WebSocket port that the server has anyway"({ start }) {
    const conf = `websocket { listen: "127.0.0.1:${await freePort()}", no_tls: true, handshake_timeout: "600s"`;
    const { server, user } = await start({ conf: `${conf} }` });
    await fillShop(server);
    await user.visit("buckets", BANNER);
    await user.seesValue("on");
    await server.kill();
    server.conf = `${conf}, same_origin: true }`;
    await server.start();
    await user.page.reload();
    await user.sees("allowed_origins");
  },

  async "the console works behind the monitoring port's login"({ serve, browse }) {
    const server = await serve({ conf: "console: on, monitor_auth { token: secret }" });
    await fillShop(server);
    assert.equal((await fetch(server.url)).status, 401);
    const httpCredentials = { username: "anybody", password: "secret" };
    const user = await browse(server.url, { httpCredentials });
    await user.visit("consumers", { item: "ORDERS.billing" });
    await user.seesFact("Pending", "50");
    await user.visit("buckets", BANNER);
    await user.seesValue("on");
  },

  async "the console works over https below a base path, and tells why health is in doubt"({
    serve,
    browse,
  }) {
    const server = await serve();
    await fillShop(server);
    await server.kill();
    const request =
      "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -subj /CN=localhost -addext subjectAltName=DNS:localhost,IP:127.0.0.1 -keyout key -out cert";
    execFileSync("openssl", request.split(" "), { cwd: server.dir, stdio: "pipe" });
    server.conf = `console: on, http_base_path: "/state"\ntls { cert_file: "${server.dir}/cert", key_file: "${server.dir}/key", timeout: 600 }`;
    await Object.assign(server, {
      scheme: "https",
      login: { tls: { caFile: `${server.dir}/cert` } },
    }).start();
    const user = await browse(`${server.url}/state`, { ignoreHTTPSErrors: true });
    await user.page.goto(user.url);
    await user.reads(user.the("region", "Health"), /Needs attention.*certificate/i);
    await user.visit("buckets", BANNER);
    await user.seesValue("on");
  },
};
