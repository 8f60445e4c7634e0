// Logs in with nats.js in each way that stdin lists, and prints who the server says that it is: from
// Node, or with the argument "browser" from a page in Chromium. Packages are those of the console.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(new URL("../../../console/", import.meta.url));
const text = (file) => file && readFileSync(file, "utf8");
const ways = JSON.parse(readFileSync(0, "utf8")).map((way) => ({
  ...way,
  seed: text(way.seed),
  creds: text(way.creds),
}));

// Also runs within the page, so it uses nothing of this file.
async function whoAmI({ way, options }) {
  const { nats } = globalThis;
  const timeout = 600_000;
  const bytes = (value) => new TextEncoder().encode(value);
  if (way.user) Object.assign(options, { user: way.user, pass: way.password });
  if (way.token) options.token = way.token;
  if (way.seed) options.authenticator = nats.nkeyAuthenticator(bytes(way.seed));
  if (way.creds) options.authenticator = nats.credsAuthenticator(bytes(way.creds));
  try {
    const client = await (nats.connect ?? nats.wsconnect)({ ...options, timeout });
    const reply = await client.request("$SYS.REQ.USER.INFO", "", { timeout });
    await client.close();
    return reply.string();
  } catch (error) {
    return String(error);
  }
}

function fromNode() {
  globalThis.nats = require("@nats-io/transport-node");
  const tls = (way) => ({ ca: text(way.ca), cert: text(way.cert), key: text(way.key) });
  return Promise.all(
    ways.map((way) => whoAmI({ way, options: { servers: way.url, tls: tls(way) } })),
  );
}

async function fromBrowser() {
  const { launch } = await import("../../../console/tests/browser.js");
  const bundle = require("esbuild").buildSync({
    entryPoints: [require.resolve("@nats-io/nats-core")],
    bundle: true,
    globalName: "nats",
    write: false,
  });
  const browser = await launch();
  try {
    const context = await browser.newContext({ ignoreHTTPSErrors: true });
    const page = await context.newPage();
    const { site } = ways[0];
    await page.goto(site, { timeout: 0 });
    await page.addScriptTag({ content: bundle.outputFiles[0].text });
    const answers = [];
    for (const way of ways) {
      await context.clearCookies();
      for (const [name, value] of Object.entries(way.cookies ?? {}))
        await context.addCookies([{ name, value, url: site, httpOnly: true }]);
      answers.push(await page.evaluate(whoAmI, { way, options: { servers: way.websocket } }));
    }
    return answers;
  } finally {
    await browser.close();
  }
}

console.log(JSON.stringify(await (process.argv[2] === "browser" ? fromBrowser() : fromNode())));
