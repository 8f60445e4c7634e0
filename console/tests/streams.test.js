import assert from "node:assert/strict";
import { until } from "./server.js";
import { fillShop, order } from "./shop.js";

const run = (first, length, step) => Array.from({ length }, (_, i) => String(first + i * step));

export default {
  async "messages are found by page, subject, sequence and time"({ start }) {
    const { server, user } = await start();
    await fillShop(server);
    const second = Math.ceil((Date.now() + 1) / 1000) * 1000;
    await user.visit("streams");
    await user.seesColumn("Streams", ["ORDERS"]);
    await user.follow("ORDERS");
    await user.seesColumn("Messages", run(50, 20, -1));
    await until(() => Date.now() > second);
    await order(server.js, 51);
    await user.seesColumn("Messages", run(51, 20, -1));
    await user.press("Older");
    await user.seesColumn("Messages", run(31, 20, -1));
    await user.fill("From sequence", "7");
    await user.seesColumn("Messages", run(7, 20, 1));
    await user.follow("7");
    await user.seesFact("Nats-Msg-Id", "order-7");
    await user.press("Newer");
    await user.seesColumn("Messages", run(27, 20, 1));
    await user.fillTime("From time", second);
    await user.seesColumn("Messages", ["51"]);
    await user.follow("Subjects");
    await user.follow("orders.us.paid");
    await user.seesColumn("Messages", run(49, 5, -12));
  },

  async "a stream is created, published to, and purged only after a question"({ start }) {
    const { server, user } = await start();
    await user.visit("streams");
    await user.press("New stream");
    await user.fill("Name", "S");
    await user.fill("Subjects", "a.*, b");
    await user.confirm("Create");
    await user.press("Publish");
    await user.fill("Subject", "c");
    await user.press("Publish");
    await user.sees("does not take the subject");
    await user.fill("Subject", "a.x");
    await user.fill("Data", "hello");
    await user.fill("Headers", "By: me");
    await user.confirm("Publish");
    const message = await server.jsm.streams.getMessage("S", { seq: 1 });
    assert.deepEqual(
      [message.subject, message.string(), message.header.get("By")],
      ["a.x", "hello", "me"],
    );
    await server.js.publish("b");
    await user.press("Purge");
    await user.confirm("Cancel");
    await user.seesColumn("Messages", ["2", "1"]);
    await user.press("Purge");
    await user.fill("Only this subject", "b");
    await user.confirm("Purge");
    await user.seesColumn("Messages", ["1"]);
    await user.press("Purge");
    await user.confirm("Purge");
    await user.sees("The stream is empty");
  },

  async "limits, mirrors and sources are shown"({ start }) {
    const { server, user } = await start();
    await fillShop(server);
    await server.jsm.streams.add({ name: "COPY", mirror: { name: "ORDERS" }, max_msgs: 200 });
    await server.jsm.streams.add({
      name: "ALL",
      sources: [{ name: "MISSING" }, { name: "ORDERS" }],
    });
    await user.visit("streams", { name: "COPY", tab: "Details" });
    await user.seesFact("Messages", "50 of 200");
    assert.equal(await user.the("meter", "Messages").getAttribute("aria-valuenow"), "25");
    await user.reads(user.the("table", "Origins").locator("td"), /^ORDERS\|0\|.* ago$/);
    await user.visit("streams", { name: "ALL", tab: "Details" });
    await user.reads(
      user.the("table", "Origins").locator("td"),
      /MISSING\|0\|(stream not found|never)/,
    );
    await user.visit("streams", { name: "NONE" });
    await user.sees("The server says: stream not found");
  },

  async "consumers show their backlog over time, pause and resume"({ start }) {
    const { server, user } = await start();
    await fillShop(server);
    await server.jsm.consumers.add("ORDERS", {
      durable_name: "audit",
      ack_policy: "explicit",
      ack_wait: 3600e9,
      max_ack_pending: 1,
    });
    const pull = () =>
      server.nc.publish("$JS.API.CONSUMER.MSG.NEXT.ORDERS.audit", "1", { reply: "worker" });
    const deliveries = server.nc.subscribe("worker")[Symbol.asyncIterator]();
    pull();
    (await deliveries.next()).value.respond("-NAK");
    pull();
    pull();
    await user.visit("consumers");
    await user.reads(
      user.the("table", "Consumers").locator("td"),
      /^audit\|blocked\|ORDERS\|49\|1\|1\|1\|/,
    );
    await user.follow("billing");
    await server.jsm.streams.purge("ORDERS", { keep: 8 });
    await user.sees("8 messages behind");
    await user.sees("peak 50");
    await user.press("Pause");
    await user.confirm("Pause");
    assert.equal((await server.jsm.consumers.info("ORDERS", "billing")).paused, true);
    await user.press("Resume");
    await user.seesNo("Paused until");
    assert.ok(!(await server.jsm.consumers.info("ORDERS", "billing")).paused);
  },

  async "a purge removes what the filtered list shows"({ start }) {
    const { server, user } = await start();
    await server.jsm.streams.add({ name: "S", subjects: ["ev.>", "other"] });
    for (const subject of ["ev.a", "other", "ev.b.c"]) await server.js.publish(subject);
    await user.visit("streams", { name: "S", filter: "ev." });
    await user.seesColumn("Messages", ["3", "1"]);
    await user.press("Purge");
    await user.confirm("Purge");
    await user.sees("No message matches");
    await user.press("Purge");
    await user.press("Purge");
    await user.sees("nothing was purged");
    assert.equal((await server.jsm.streams.info("S")).state.messages, 1);
  },
};
