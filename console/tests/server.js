// A real server for one test, with the official clients to fill and check its store.
import { spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { jetstream, jetstreamManager } from "@nats-io/jetstream";
import { Kvm } from "@nats-io/kv";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

/** What takes longer never comes: no slow machine reaches it. */
export const HANG_MS = 1000 * Number(process.env.HANG_S ?? 240);

/** Waits for what nobody announces, and returns it. */
export async function until(condition, describe = () => condition) {
  for (const end = Date.now() + HANG_MS; Date.now() < end;) {
    const result = await condition();
    if (result) return result;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  throw new Error(`waited in vain: ${describe()}`);
}

const chosenPorts = new Set();

/** Above those of tests/lib and below those of outgoing connections, so that a restart finds it free. */
export function freePort() {
  return until(
    () =>
      new Promise((resolve) => {
        const port = randomInt(30_000, 32_700);
        if (chosenPorts.has(port)) return resolve(0);
        chosenPorts.add(port);
        const probe = createServer().on("error", () => resolve(0));
        probe.listen(port, "127.0.0.1", () => probe.close(() => resolve(port)));
      }),
  );
}

/** Three servers n0, n1 and n2, each with its name as a tag. */
export async function serveCluster(serve) {
  const ports = [await freePort(), await freePort(), await freePort()];
  const routes = JSON.stringify(ports.map((port) => `nats://127.0.0.1:${port}`));
  return Promise.all(
    ports.map((port, i) =>
      serve({
        conf: `console: on, server_name: n${i}, server_tags: n${i}\ncluster { name: C, listen: "127.0.0.1:${port}", routes: ${routes} }`,
      }),
    ),
  );
}

/** The servers "east", "west" and "south", each a cluster of its own. */
export async function serveRegions(serve) {
  const names = ["east", "west", "south"];
  const ports = [await freePort(), await freePort(), await freePort()];
  const all = JSON.stringify(
    names.map((name, i) => ({ name, url: `nats://127.0.0.1:${ports[i]}` })),
  );
  return Promise.all(
    names.map((name, i) =>
      serve({
        conf: `console: on, server_name: ${name}-1\ngateway { name: ${name}, listen: "127.0.0.1:${ports[i]}", gateways: ${all} }`,
      }),
    ),
  );
}

export class Server {
  dir = mkdtempSync(`${tmpdir()}/hw-console-`);
  /** Called with an error if the server ends without kill(). */
  onCrash = (error) => {
    throw error;
  };

  constructor(binary, { conf = "console: on", scheme = "http", hasStore = true, login } = {}) {
    Object.assign(this, { binary, conf, scheme, hasStore, login });
  }

  #writeConfiguration() {
    const store = this.hasStore ? `jetstream { store_dir: "${this.dir}/store" }` : "";
    const ports = `listen: "127.0.0.1:${this.port}"\n${this.scheme}: "127.0.0.1:${this.httpPort}"`;
    writeFileSync(`${this.dir}/server.conf`, `${ports}\n${store}\n${this.conf}\n`);
  }

  /** A second start keeps the ports and the store. */
  async start() {
    this.port ??= await freePort();
    this.httpPort ??= await freePort();
    this.url = `${this.scheme}://127.0.0.1:${this.httpPort}`;
    this.#writeConfiguration();
    this.log = "";
    this.process = spawn(this.binary, ["-c", `${this.dir}/server.conf`]);
    this.isKilled = false;
    this.ended = once(this.process, "close").then(([code, signal]) => {
      if (!this.isKilled || signal !== "SIGKILL")
        this.onCrash(new Error(`the server ended with ${signal ?? code}:\n${this.log}`));
    });
    this.process.stderr.on("data", (text) => (this.log += text));
    await until(
      () => this.log.includes("Server is ready") || this.process.exitCode !== null,
      () => this.log,
    );
    if (this.process.exitCode !== null) throw new Error(this.log);
    this.nc = await connect({
      servers: `127.0.0.1:${this.port}`,
      reconnect: false,
      timeout: HANG_MS,
      ...this.login,
    });
    this.js = jetstream(this.nc, { timeout: HANG_MS, checkAPI: false });
    this.jsm = await jetstreamManager(this.nc, { timeout: HANG_MS, checkAPI: false });
    this.kvm = new Kvm(this.js);
    this.objm = new Objm(this.js);
    return this;
  }

  /** This sends a request behind `$JS.API.`, and returns its answer. */
  async api(call, body) {
    return (
      await this.nc.request(`$JS.API.${call}`, JSON.stringify(body), { timeout: HANG_MS })
    ).json();
  }

  reload(conf) {
    this.conf = conf;
    this.#writeConfiguration();
    this.process.kill("SIGHUP");
  }

  async kill() {
    await this.nc?.close();
    this.isKilled = true;
    this.process?.kill("SIGKILL");
    await this.ended;
  }

  async remove() {
    await this.kill();
    rmSync(this.dir, { recursive: true, force: true });
  }
}
