import assert from "node:assert/strict";
import { serveCluster, serveRegions, until } from "./server.js";

/** Bucket "all" on three servers with two keys, and "one" on n2 with one. */
async function filledCluster(serve) {
  const servers = await serveCluster(serve);
  const create = (name, options) =>
    until(() => servers[0].kvm.create(name, options).catch(() => null));
  const all = await create("all", { replicas: 3 });
  const one = await create("one", { placement: { tags: ["n2"] } });
  await Promise.all([all.put("a", "1"), all.put("b", "2"), one.put("a", "1")]);
  return servers;
}

export default {
  async "an outage shows on every page, and no bucket looks empty"({ serve, browse }) {
    const [n0, n1, n2] = await filledCluster(serve);
    const user = await browse(n0.url);
    const banner = user.the("region", "Cluster health");
    const health = user.the("region", "Health");
    await user.visit("buckets");
    await user.seesColumn("Key-value", ["3", "1"], 8);
    await user.seesColumn("Key-value", /^n\d\|n2$/, 9);
    await user.press("Keys");
    await user.seesColumn("Key-value", ["one", "all"]);
    await user.press("Keys");
    await user.seesColumn("Key-value", ["all", "one"]);
    await user.follow("Overview");
    await user.sees(/^Healthy$/);

    await n2.kill();
    await user.reads(health, /^Outage.*critical1 stream offline.*KV_one.*warningn2 is offline/);
    assert.equal(await user.page.locator(".notice.good").count(), 0);
    await user.follow("Key-value");
    await user.reads(banner, /^Outage.*1 stream offline.*Start or reconnect n2/);
    await user.seesColumn("Key-value", /^one +offline: n2\|all +under-replicated: n2$/);
    await user.seesColumn("Key-value", ["–", "2"], 2);
    await user.seesNo("never");
    await user.visit("buckets", { name: "one" });
    await user.reads(user.the("region", "Stream health"), /offline: n2.*Start or reconnect n2/);
    await user.follow("Consumers");
    await user.sees(/Consumers may be missing.*KV_one/);
    await user.follow("Show all findings");
    await user.reads(health, /^Outage/);
    await user.follow("Cluster");
    await user.seesColumn("Degraded streams", /^offline.*reconnect n2.*KV_one.*\|.*KV_all/);
    await user.seesColumn("Servers", ["online", "online", "offline"], 2);

    await n1.kill();
    await user.reads(health, /no majority: n1 and n2 are offline.*holdwater rescue/);
    await user.follow("Overview");
    await user.seesColumn("Servers", ["no leader", "offline", "offline"], 3);
    await user.follow("Key-value");
    await user.sees("cannot answer this during the outage");

    await Promise.all([n1.start(), n2.start()]);
    await user.seesColumn("Key-value", ["2", "1"], 2);
    await banner.waitFor({ state: "detached" });
  },

  async "servers come first, under their advertised names, and each cause has one row"({
    serve,
    browse,
  }) {
    const [n0, n1, n2] = await serveCluster(({ conf }) =>
      serve({ conf: `${conf}\nclient_advertise: "localhost"` }),
    );
    for (const name of "abcde")
      await until(() => n0.kvm.create(name, { replicas: 3 }).catch(() => null));
    const user = await browse(n0.url);
    await n2.kill();
    await user.visit("cluster");
    await user.seesColumn("Degraded streams", ["5"], 2);
    await user.reads(user.page.locator("h2"), ["Servers", "5 degraded streams"]);
    await user.page.locator("summary").click();
    await user.sees("KV_e");
    assert.equal(
      await user.the("link", "n1").getAttribute("href"),
      `http://localhost:${n1.httpPort}/#/cluster`,
    );
  },

  async "a bucket with one copy is named until it is gone"({ serve, browse }) {
    const [n0] = await filledCluster(serve);
    const user = await browse(n0.url);
    const health = user.the("region", "Health");
    await user.visit("overview");
    await user.reads(health, /^Healthy.*info1 stream with one copy.*KV_one.*holdwater replicate/);
    await user.follow("Cluster");
    await user.seesColumn("Servers", ["online", "online", "online"], 2);
    await user.reads(health, /KV_one/);
    await (await n0.kvm.open("one")).destroy();
    await user.reads(health, /^Healthy(?!.*KV_one)/);
  },

  async "the console shows what another server has found, until that is mended"({ serve, browse }) {
    const [n0, , n2] = await serveCluster(serve);
    const { conf } = n2;
    const user = await browse(n0.url);
    const health = user.the("region", "Health");
    await user.visit("overview");
    await user.reads(health, /^Healthy/);
    n2.reload(`${conf}\nbackup { to: "/dev/null/<img src=x>", every: "1s" }`);
    await user.reads(health, /^Needs attention.*n2: the last backup failed.*<img src=x>/);
    await user.reads(health.locator("code"), /holdwater backup --cluster/);
    await user.follow("Streams");
    await user.reads(user.the("region", "Cluster health"), /^Needs attentionn2: .*backup/);
    await user.follow("Show all findings");
    await user.reads(health, /^Needs attention/);
    n2.reload(`${conf}\nbackup { to: "${n2.dir}/backups", every: "1s" }`);
    await user.reads(health, /^Healthy/);
  },

  async "a super-cluster shows its regions, and the one that is away"({ serve, browse }) {
    const [east, west] = await serveRegions(serve);
    await until(() => west.kvm.create("far").catch(() => null));
    const user = await browse(east.url);
    await user.visit("buckets");
    await user.seesColumn("Key-value", ["west"], 10);
    await user.visit("buckets", { name: "far", tab: "Details" });
    await user.press("Configure");
    await user.fill("Read replicas", "east,south");
    await user.confirm("Save");
    await user.seesColumn("Read replicas", ["current", "current"], 3);
    await user.press("Configure");
    await user.fill("Read replicas", "");
    await user.confirm("Save");
    await user.seesNo("Read replicas");
    await user.follow("Cluster");
    await user.seesColumn("Regions", ["east", "south", "west"]);
    await user.seesColumn("Regions", /^this one\|\d.*s\|\d.*s$/, 5);
    await user.seesColumn("Servers", ["east", "south", "west"], 2);

    await west.kill();
    await user.seesColumn("Regions", ["online", "online", "unreachable"], 2);
    await user.reads(user.the("region", "Health"), /Cluster west cannot be reached/);
  },

  async "a read-only page lists offline buckets, and leads on when its server dies"({
    serve,
    browse,
  }) {
    const [n0, n1, n2] = await filledCluster(serve);
    n0.reload(n0.conf.replace("console: on,", ""));
    await until(() => n0.log.includes("Reloaded server configuration"));
    const { hw_release } = await (await fetch(`${n1.url}/varz`)).json();
    const user = await browse(n0.url);
    await n2.kill();
    await user.visit("buckets");
    await user.sees("You see monitoring figures only");
    await user.seesColumn("Key-value", /^one +offline: n2\|all +under-replicated: n2$/);
    await user.follow("Cluster");
    await user.seesColumn("Servers", [hw_release, hw_release, "–"], 7);
    await user.follow("Overview");
    await n0.kill();
    await user.reads(user.the("region", "Health"), /^Unknown/);
    await user.follow("Open another server");
    await user.seesColumn("Servers", ["no answer", "unknown", "unknown"], 2);
    assert.equal(await user.the("link", "n1").getAttribute("href"), `${n1.url}/#/cluster`);
  },
};
