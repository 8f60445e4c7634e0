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

const STUCK_AT_ONCE = { metadata: { "holdwater.stuck_after": "1ms" } };

export default {
  async "a consumer names the message that it waits for, and skips it"({ start }) {
    const { server, user } = await start();
    await fill(server, { max_ack_pending: 1 }, { deny_delete: true });
    await work(server, "+ACK", "");
    await seesProgress(user, /message 4.*max_ack_pending.*Message 4 was delivered at \d{4}-/);
    await user.seesColumn("Consumers", ["blocked"], 2);
    await user.seesFact("Maximum unacknowledged", "1");
    await user.seesFact("Last ack", /^\d{4}-/);
    await user.press("Skip message 4");
    await user.confirm("Skip");
    await user.seesFact("Unacknowledged", "0");
    await work(server, "");
    await user.follow("Show message 6");
    await user.seesValue("job 6");
    assert.equal((await server.jsm.streams.info("JOBS")).state.messages, 6);
  },

  async "a consumer says that it has no worker, that it fails, and that it is paused"({ start }) {
    const { server, user } = await start();
    const filters = { filter_subject: undefined, filter_subjects: ["jobs.x", "jobs.mail"] };
    await fill(server, { ...filters, ...STUCK_AT_ONCE });
    await seesProgress(user, /worker/);
    await user.seesColumn("Consumers", ["no worker"], 2);
    await user.seesFact("Last ack", "none known");
    await work(server, "-NAK", "-NAK", "-NAK", "");
    wait(server);
    await user.seesColumn("Consumers", ["failing"], 2);
    await user.sees("Show message 2");
    await server.jsm.consumers.pause("JOBS", "c", new Date(Date.now() + 3600e3));
    await seesProgress(user, /paused/);
  },

  async "a consumer that has given up on messages does not look finished"({ start }) {
    const { server, user } = await start();
    await fill(server, { max_deliver: 2 }, { retention: "workqueue" });
    await work(server, "-NAK", "-NAK", "-NAK", "-NAK", "+ACK");
    wait(server);
    await seesProgress(user, /2 messages.*Show message 2$/);
    await user.seesColumn("Consumers", ["gave up"], 2);
  },

  async "without a login, a follower claims nothing about a consumer"({ serve, browse }) {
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
        const leader = told.findIndex((text) => !text.startsWith("Only its leader"));
        const pending = await Promise.all(
          users.map((user) => user.page.locator('dt:text-is("Pending") + dd').innerText()),
        );
        return (
          told.filter((text) => text.startsWith(`Only its leader, n${leader},`)).length === 2 &&
          pending.every((text, i) => text === (i === leader ? "3" : "–"))
        );
      },
      () => told,
    );
    assert.equal(await users[0].the("region", "Progress").getByRole("link").count(), 0);
  },
};
