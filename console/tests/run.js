// The console in headless Chromium against real servers. Options are those of the runners in tests/.
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, writeFileSync } from "node:fs";
import { parseArgs } from "node:util";
import { launch, User } from "./browser.js";
import { Server } from "./server.js";

const USAGE = "run.js --binary PATH [--file PART] [--only NAME] [--results FILE] [WORD ...]";
const JOBS = 3; // the tests mostly wait

const text = { type: "string" };
const { values: options, positionals: words } = parseArgs({
  allowPositionals: true,
  options: {
    binary: text,
    results: text,
    only: text,
    file: { ...text, multiple: true },
    help: { type: "boolean" },
  },
});
if (options.help || !options.binary) {
  console.log(USAGE);
  process.exit(options.help ? 0 : 2);
}

async function chosenTests() {
  const fits = (name, parts) => !parts?.length || parts.some((part) => name.includes(part));
  const files = readdirSync(new URL(".", import.meta.url)).filter(
    (file) => file.endsWith(".test.js") && fits(file, options.file),
  );
  const modules = await Promise.all(files.map((file) => import(`./${file}`)));
  return modules
    .flatMap((module) => Object.entries(module.default))
    .filter(([name]) => (options.only ? name === options.only : fits(name, words)));
}

/** Returns why the test failed, or "". */
async function run(browser, test) {
  const [servers, users] = [[], []];
  let crash, onCrash;
  const crashed = new Promise((resolve) => (onCrash = (error) => resolve((crash ??= error))));
  const serve = (settings) => {
    servers.push(Object.assign(new Server(options.binary, settings), { onCrash }));
    return servers.at(-1).start();
  };
  const browse = async (url, settings) => {
    users.push(await User.open(browser, url, settings));
    return users.at(-1);
  };
  const start = async (settings) => {
    const server = await serve(settings);
    return { server, user: await browse(server.url) };
  };
  let failure = "";
  try {
    await Promise.race([test({ serve, browse, start }), crashed]);
    assert.deepEqual(
      users.flatMap((user) => user.faults),
      [],
    );
  } catch (error) {
    const shown = await users.at(-1)?.page.locator("body").innerText().catch(String);
    failure = `${error.stack}\nThe page: ${shown?.replace(/\s+/g, " ").slice(0, 1500)}\n${users.at(-1)?.faults}`;
  }
  for (const user of users) await user.page.close();
  for (const server of servers) await server.remove();
  return (crash?.message ?? "") + failure;
}

const queue = (await chosenTests()).values();
const browser = await launch();
const counts = { passed: 0, failed: 0 };
if (options.results) writeFileSync(options.results, "");

async function work() {
  for (const [name, test] of queue) {
    const text = await run(browser, test);
    const outcome = text ? "failed" : "passed";
    counts[outcome]++;
    if (text) console.log(`FAILED ${name}\n${text}`);
    if (options.results)
      appendFileSync(options.results, `${JSON.stringify({ name, outcome, text })}\n`);
  }
}

await Promise.all(Array.from({ length: JOBS }, work));
await browser.close();
console.log(`${counts.passed} passed, ${counts.failed} failed, 0 skipped`);
process.exit(counts.failed || !counts.passed ? 1 : 0);
