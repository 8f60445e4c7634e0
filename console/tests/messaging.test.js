import assert from "node:assert/strict";
import { connect } from "@nats-io/transport-node";
import { HANG_MS, serveCluster, until } from "./server.js";

const MARKUP = "<img onerror=alert(1) src=x>";

export default {
  async "clients, services and events of other servers are reached"({ serve, browse }) {
    const [n0, n1, n2] = await serveCluster(serve);
    await until(() => n2.jsm.streams.add({ name: "S", num_replicas: 3 }).catch(() => null));
    const service = await connect({
      servers: `127.0.0.1:${n2.port}`,
      name: MARKUP,
      reconnect: false,
      timeout: HANG_MS,
    });
    service.subscribe("echo", {
      callback: (_, msg) => msg.respond(msg.data, { headers: msg.headers }),
    });
    const user = await browse(n0.url);
    await user.visit("clients");
    await user.sees("5 connections on n0, n1, n2");
    await user.follow(MARKUP);
    await user.seesFact("Server", "n2");
    await user.seesValue("echo", "Subscriptions");
    await user.press("This server");
    await user.seesColumn("Clients", ["n0", "n0"], 2);
    await user.follow("Holdwater console");
    await user.seesValue(/^_INBOX/, "Subscriptions");

    await user.follow("Messaging");
    await user.press("Request");
    await user.fill("Subject", "nobody");
    await user.fill("Timeout", "10m");
    await user.press("Send");
    await user.sees("Nobody subscribes to nobody");
    await user.fill("Subject", "echo");
    await user.fill("Data", MARKUP);
    await user.fill("Headers", `Note: ${MARKUP}`);
    await user.press("Send");
    await user.seesValue(MARKUP, "Reply");
    await user.seesFact("Note", MARKUP);
    await user.confirm("Cancel");

    await service.close();
    await user.visit("clients", { filter: "img" });
    await user.press("Closed");
    await user.seesColumn("Clients", ["Client Closed"], 4);

    await user.follow("Events");
    for (const { nc } of [n1, n2])
      await until(() => {
        nc.publish(`$JS.EVENT.ADVISORY.FROM.${nc.info.server_name}`);
        return user.the("link", `from ${nc.info.server_name}`).count();
      });
    await n0.jsm.streams.delete("S");
    await user.follow("stream deleted");
    await user.seesValue(/"stream": "S"/);
    n0.nc.publish("$JS.EVENT.ADVISORY.A.B", "null");
    n0.nc.publish("$JS.EVENT.ADVISORY.A.B", JSON.stringify({ stream: MARKUP, consumer: {} }));
    await user.sees(MARKUP);
    assert.equal(await user.page.locator("main img").count(), 0);
  },

  async "a subscription keeps the latest messages, and outlasts a restart"({ start }) {
    const { server, user } = await start();
    await user.visit("messaging");
    await user.fill("Subjects", "a.>.b");
    await user.press("Subscribe");
    await user.sees("no valid subject");
    await user.fill("Subjects", "a.> b");
    await user.press("Subscribe");
    await user.sees(/^live$/);
    await user.press("Publish");
    await user.fill("Subject", "b");
    await user.fill("Data", MARKUP);
    await user.confirm("Send");
    await user.follow("b");
    await user.seesValue(MARKUP);
    for (let n = 1; n <= 3000; n++) server.nc.publish(`a.${n}`);
    await user.seesColumn("Received messages", /^a\.3000\|.*\|a\.2801$/);
    await user.seesValue(MARKUP);
    await server.kill();
    await user.sees("not subscribed");
    await server.start();
    await user.sees(/^live$/);
    server.nc.publish("a.again");
    await user.seesColumn("Received messages", /^a\.again\|a\.3000/);
    await user.follow("Overview");
    await until(() => server.nc.request("b").catch((error) => error.isNoResponders?.()));
  },

  async "the system account sees clients leave"({ start }) {
    const { server, user } = await start({
      conf: `console: on, no_auth_user: sys, system_account: SYS, authorization { timeout: 600 }
        accounts { SYS { users: [{ user: sys, password: x }] }, A { users: [{ user: a, password: x }] } }`,
      login: { user: "a", pass: "x", name: "worker" },
    });
    await user.visit("events", { tab: "System" });
    await user.sees(/^live$/);
    await server.nc.close();
    await user.reads(
      user.the("table", "Received events").locator("td"),
      /disconnect\|worker · Client Closed/,
    );
  },
};
