import assert from "node:assert/strict";
import { freePort, serveCluster, until } from "./server.js";

export default {
  async "the overview charts traffic, syncs and the disk"({ start }) {
    const { server, user } = await start();
    const kv = await server.kvm.create("b");
    await user.visit("overview");
    await user.reads(user.the("region", "Health"), /^Healthy.*infoThis server: no backup is/);
    await user.reads(user.the("region", "Backups"), /No backups are configured/);
    await until(async () => {
      await Promise.all(Array.from({ length: 200 }, () => kv.put("k", "value")));
      return /peak [\d.]+ [µm]?s/.test(await user.the("region", "Mean sync latency").innerText());
    });
    await user.reads(user.the("region", "Messages a second"), /peak [1-9]/);
    await user.reads(user.the("region", "Bytes a second"), /peak [1-9]/);
    await user.reads(user.the("region", "Connections"), /Connections2 open/);
    await user.reads(user.the("region", "Memory"), /MiB resident/);
    await user.reads(
      user.the("region", "Disk"),
      /% of .*Live data.*BRoom for data[\d.,]+ [MGTP]iB/,
    );
  },

  async "the traffic, connections and addresses of the S3 port are shown"({ start }) {
    const port = await freePort();
    const { server, user } = await start({ conf: `console: on, s3 { port: ${port} }` });
    const address = `http://127.0.0.1:${port}/files`;
    const status = async (path) => {
      const response = await fetch(address + path);
      await response.text();
      return response.status;
    };
    const whileAsking = (locator, pattern) =>
      until(async () => {
        assert.deepEqual([await status("/a"), await status("/none")], [200, 404]);
        return pattern.test((await locator.allInnerTexts()).join());
      });
    await (await server.objm.create("files")).putBlob({ name: "a" }, Buffer.alloc(1000));
    await user.visit("overview");
    for (const what of ["requests", "bytes", "errors"])
      await whileAsking(user.the("region", `S3 ${what} a second`), /peak [1-9]/);
    await user.follow("Clients");
    await whileAsking(user.the("table", "Clients"), /S3 client \d+/);
    await user.visit("objects", { name: "files" });
    await user.sees(`S3: ${address}`);
  },

  async "the overview shows that backups fail"({ start }) {
    const { user } = await start({ conf: `backup { to: "/dev/null/b", every: "1s" }` });
    await user.visit("overview");
    await user.reads(user.the("table", "Backups"), /dev.null.b.*failednever1 s/);
  },

  async "without /clusterz the state is unknown"({ start }) {
    const { user } = await start();
    const health = user.the("region", "Health");
    const refuse = (answer) => user.page.route("**/clusterz?*", (route) => route.fulfill(answer));
    await refuse({ status: 502, body: "Bad Gateway" });
    await user.visit("overview");
    await user.reads(health, /^Unknown/);
    await user.page.unrouteAll();
    await user.reads(health, /^Healthy/);
    await refuse({ status: 503, json: { error: "busy" } });
    await user.reads(health, /^Unknown/);
  },

  async "an S3 port that takes unsigned requests says so"({ start }) {
    const users = "authorization { users: [{ user: app, password: app }] }, no_auth_user: app";
    const { user } = await start({ conf: `${users}, s3 { port: -1 }` });
    await user.visit("overview");
    await user.reads(user.the("region", "S3 access"), /Unsigned S3 requests read and write/);
  },

  async "a server without JetStream says so"({ start }) {
    const { user } = await start({ hasStore: false });
    await user.visit("overview");
    await user.sees("JetStream is off");
    await user.follow("Key-value");
    await user.reads(user.page.getByRole("alert"), /JetStream/);
  },

  async "a follower shows each server of its cluster with role and lag"({ serve, browse }) {
    const servers = await serveCluster(serve);
    const leader = await until(
      async () => (await (await fetch(`${servers[0].url}/jsz`)).json()).meta_cluster?.leader,
    );
    const [follower, other] = servers.filter((_, i) => `n${i}` !== leader);
    const user = await browse(follower.url);
    const cells = user.the("table", "Servers").locator("td");
    await user.visit("overview");
    await user.seesColumn("Servers", ["n0", "n1", "n2"]);
    await user.reads(cells, /\|leader\|/);
    await user.reads(cells, /(follower\|current\|0\|.*){2}/);
    const kv = await until(() => follower.kvm.create("b", { replicas: 3 }).catch(() => null));
    await kv.put("a.k", "replicated");
    await user.visit("buckets", { name: "b" });
    await user.follow("a.");
    await user.follow("k");
    await user.seesValue("replicated");
    await user.follow("Details");
    await user.seesColumn("Servers", ["n0", "n1", "n2"]);
    const elsewhere = { placement: { tags: [leader] } };
    await (
      await follower.objm.create("o", elsewhere)
    ).putBlob({ name: "far" }, Buffer.from("away"));
    await user.visit("objects", { name: "o" });
    await user.follow("far");
    await user.seesValue("away", "Preview");
    await other.kill();
    await user.follow("Overview");
    await user.sees("offline");
    await until(() => follower.kvm.create("missed").catch(() => null));
    await user.reads(cells, new RegExp(`n${servers.indexOf(other)}\\|follower\\|offline\\|[1-9]`));
  },

  async "the finding about a full bucket leads to its form"({ start }) {
    const { server, user } = await start();
    const kv = await server.kvm.create("b", { max_bytes: 1000 });
    await kv.put("k", Buffer.alloc(900));
    await user.visit("overview");
    await user.sees("Or use Configure");
    await user.follow("b");
    await user.press("Configure");
    await user.sees("Read as 1,000 bytes.");
  },

  async "the disk is as full as holdwater status says"({ start }) {
    const { server, user } = await start();
    await user.visit("overview");
    await until(async () => {
      const { use } = await (await fetch(`${server.url}/clusterz`)).json();
      const shown = await user.the("meter", "Used of the volume").getAttribute("aria-valuenow");
      return Number(shown) === Math.floor((100 * use.disk_used_bytes) / use.disk_size_bytes);
    });
  },
};
