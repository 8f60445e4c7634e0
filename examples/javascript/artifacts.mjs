// Build artifacts, streamed from and to files, with a link that names the latest one.
import { randomBytes } from "node:crypto";
import { createReadStream, createWriteStream } from "node:fs";
import { mkdtemp, rm, stat, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const servers = (process.env.NATS_URL ?? "nats://127.0.0.1:4222").split(",");
const replicas = Number(process.env.REPLICAS ?? 1);
const nc = await connect({ servers });
const artifacts = await new Objm(nc).create("example_artifacts", { replicas });

function upload(name, path) {
  return artifacts.put({ name }, Readable.toWeb(createReadStream(path)));
}

async function link(name, target) {
  // The client does not overwrite a link, so the name is missing between these two calls.
  if (await artifacts.info(name)) await artifacts.delete(name);
  await artifacts.link(name, target);
}

// Follows a link. Fails if the content does not match its SHA-256 digest.
async function download(name, path) {
  const object = await artifacts.get(name);
  if (!object) throw new Error(`${name} not found`);
  await pipeline(object.data, createWriteStream(path));
  return object.info;
}

const folder = await mkdtemp(join(tmpdir(), "artifacts-"));
const [build, copy] = [join(folder, "build"), join(folder, "copy")];
for (const version of [1, 2]) {
  await writeFile(build, randomBytes(version * 1_000_000));
  await link("app/latest", await upload(`app/v${version}.tar`, build));
  const { name } = await download("app/latest", copy);
  console.log(`app/latest is ${name}: downloaded ${(await stat(copy)).size} bytes`);
}

await rm(folder, { recursive: true });
await artifacts.destroy();
await nc.close();
