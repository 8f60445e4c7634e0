// For tests/cluster/finding_tests.py. The argument is a console's address. Each line of input is
// answered with one line of JSON: the texts of the findings that the overview shows now.
import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { launch, User } from "./browser.js";

const browser = await launch();
const user = await User.open(browser, process.argv[2]);
const health = user.the("region", "Health");
await user.visit("overview");
for await (const _ of createInterface({ input: process.stdin })) {
  await health.waitFor();
  assert.deepEqual(user.faults, []);
  console.log(JSON.stringify(await health.locator(".finding").allTextContents()));
}
await browser.close();
