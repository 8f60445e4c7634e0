import assert from "node:assert/strict";
import { HANG_MS, serveCluster, until } from "./server.js";

const HOUR_NS = 3600e9;

/** Stream JOBS has six messages. The even ones are on jobs.mail, and consumer "c" reads those. */
async function fill({ js, jsm }, consumer, stream = {}) {
  const config = { name: "JOBS", subjects: ["jobs.>"], ...stream };
  await until(() => jsm.streams.add(config).catch(() => null));
  for (let seq = 1; seq <= 6; seq++) {
    const publish = () =>
      js.publish(seq % 2 ? "jobs.other" : "jobs.mail", `job ${seq}`, { msgID: `${seq}` });
    await until(() => publish().catch(() => null));
  }
  const filtered = { durable_name: "c", ack_policy: "explicit", filter_subject: "jobs.mail" };
  await until(() =>
    jsm.consumers.add("JOBS", { ...filtered, ack_wait: HOUR_NS, ...consumer }).catch(() => null),
  );
}

/** Fetches one message for each answer, and waits until the server has taken that answer. */
async function work({ nc }, ...answers) {
  for (const answer of answers) {
    const job = await nc.request("$JS.API.CONSUMER.MSG.NEXT.JOBS.c", "1", {
      timeout: HANG_MS,
      noMux: true,
    });
    if (answer) await nc.request(job.reply, answer, { timeout: HANG_MS });
  }
}

/** It keeps asking, and answers nothing. */
const wait = ({ nc }) =>
  nc.publish("$JS.API.CONSUMER.MSG.NEXT.JOBS.c", "10", {
    reply: nc.subscribe("idle").getSubject(),
  });

async function seesProgress(user, pattern) {
  await user.visit("consumers", { item: "JOBS.c" });
  await user.reads(user.the("region", "Progress"), pattern);
}

export default {
  async "a consumer names the message that blocks it, until that is deleted"({ start }) {
    const { server, user } = await start();
    await fill(server, { max_ack_pending: 1 });
    await work(server, "+ACK", "-NAK", "");
    await seesProgress(user, /delivers nothing new.* 1 message .*max_ack_pending is 1.*message 4/);
    await user.seesColumn("Consumers", ["blocked"], 2);
    await user.seesFact("Maximum unacknowledged", "1");
    await user.seesFact("Last ack", /^\d{4}-/);
    await user.follow("message 4");
    await user.seesValue("job 4");
    await user.press("Delete");
    await user.confirm("Delete");
    await work(server, "");
    await seesProgress(user, /^Nothing is known to hold/);
    await user.seesColumn("Consumers", [""], 2);
  },

  async "a consumer says that it has no worker, that it redelivers, and that it is paused"({
    start,
  }) {
    const { server, user } = await start();
    await fill(server, { filter_subject: undefined, filter_subjects: ["jobs.x", "jobs.mail"] });
    await seesProgress(user, /^No worker asks for messages.* 3 messages waiting.$/);
    await user.seesFact("Last ack", "none known");
    await work(server, "-NAK", "", "+ACK");
    await seesProgress(user, /delivered 1 message more than once.*message 2/);
    await server.jsm.consumers.pause("JOBS", "c", new Date(Date.now() + 3600e3));
    await seesProgress(user, /it is paused/);
    await server.jsm.consumers.add("JOBS", { durable_name: "push", deliver_subject: "out" });
    await user.follow("push");
    await user.sees("No worker subscribes to out");
  },

  async "a consumer that has given up on messages does not look finished"({ start }) {
    for (const retention of ["workqueue", "limits"]) {
      const { server, user } = await start();
      await fill(server, { max_deliver: 2 }, { retention });
      await work(server, "-NAK", "-NAK", "-NAK", "-NAK", "+ACK");
      wait(server);
      const where = retention === "workqueue" ? "message 2" : "MAX_DELIVERIES";
      await seesProgress(user, RegExp(`given up on 2 messages.*max_deliver is 2.*${where}`));
      await user.seesColumn("Consumers", ["gave up"], 2);
    }
  },

  async "without a login, a follower does not claim that a consumer has no worker"({
    serve,
    browse,
  }) {
    const servers = await serveCluster(({ conf }) =>
      serve({ conf: conf.replace("console: on,", "") }),
    );
    await fill(servers[0], {}, { num_replicas: 3 });
    const users = await Promise.all(servers.map(({ url }) => browse(url)));
    for (const user of users) await user.visit("consumers", { item: "JOBS.c" });
    let told;
    await until(
      async () => {
        told = await Promise.all(users.map((user) => user.the("region", "Progress").innerText()));
        const leader = told.findIndex((text) => text.startsWith("No worker"));
        return told.filter((text) => text.startsWith(`Only its leader, n${leader},`)).length === 2;
      },
      () => told,
    );
    assert.equal(await users[0].the("region", "Progress").getByRole("link").count(), 0);
  },
};
