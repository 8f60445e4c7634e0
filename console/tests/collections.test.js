import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { freePort } from "./server.js";

/** This runs one inline command, and returns the start of its reply. */
async function redis(port, line) {
  const socket = connect(port, "127.0.0.1");
  socket.write(`${line}\r\n`);
  const [reply] = await once(socket, "data");
  socket.destroy();
  return String(reply).trim();
}

async function withDatabase(start) {
  const port = await freePort();
  const conf = `console: on\nredis { listen: "127.0.0.1:${port}", databases: [b] }`;
  const { user } = await start({ conf });
  const open = (item) => user.visit("buckets", { name: "b", item });
  return { user, open, run: (line) => redis(port, line) };
}

export default {
  async "a large list shows its elements page by page, and no pages or editor"({ start }) {
    const { user, open, run } = await withDatabase(start);
    const jobs = Array.from({ length: 120 }, (_, i) => `job-${i}`.padEnd(60, "x"));
    assert.equal(await run(`RPUSH jobs ${jobs.join(" ")}`), ":120");
    await open("jobs");
    await user.sees("120 elements");
    await user.sees("large list");
    await user.seesColumn("Elements", jobs.slice(0, 50));
    await user.press("Next");
    await user.seesColumn("Elements", jobs.slice(50, 100));
    await user.press("Next");
    await user.seesColumn("Elements", jobs.slice(100));
    await user.seesColumn("Keys", ["jobs"]);
    await user.sees("1 key (deleted ones included)");
    await user.the("button", "Delete").waitFor();
    assert.equal(await user.the("button", "Edit").count(), 0);
  },

  async "small collections show their elements, and keep their type when edited"({ start }) {
    const { user, open, run } = await withDatabase(start);
    await run("ZADD ranks 2 bob 1.5 <b>ann</b>");
    await run("XADD events 1-0 kind paid sum 3");
    await run("HSET user name ann");
    await open("ranks");
    await user.seesColumn("Elements", ["<b>ann</b>", "bob"]);
    await user.seesColumn("Elements", ["1.5", "2"], 2);
    await open("events");
    await user.seesColumn("Elements", ["kind=paid sum=3"], 2);
    await open("user");
    await user.seesColumn("Elements", ["name"]);
    await user.press("Edit");
    await user.fill("Value", '{"name":"eve"}');
    await user.confirm("Save");
    await user.seesColumn("Elements", ["eve"], 2);
    assert.equal(await run("TYPE user"), "+hash");
  },
};
