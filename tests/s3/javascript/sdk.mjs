// The AWS SDK for JavaScript and nats.js on the same bucket.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { Readable } from "node:stream";
import * as s3 from "@aws-sdk/client-s3";
import { Upload } from "@aws-sdk/lib-storage";
import { createPresignedPost } from "@aws-sdk/s3-presigned-post";
import { getSignedUrl } from "@aws-sdk/s3-request-presigner";
import { Objm } from "@nats-io/obj";
import { connect } from "@nats-io/transport-node";

const client = new s3.S3({ region: "us-east-1" });
const Bucket = "sdk";
const read = async (Key, more) =>
  Buffer.from(await (await client.getObject({ Bucket, Key, ...more })).Body.transformToByteArray());

await client.createBucket({ Bucket });
const { username: user, password: pass, host } = new URL(process.env.NATS_URL);
const nc = await connect({ servers: host, user, pass });
const store = await new Objm(nc).create(Bucket);
const watch = (await store.watch())[Symbol.asyncIterator]();

const small = randomBytes(300_000), large = randomBytes(17 << 20);
await client.putObject({ Bucket, Key: "stream", Body: Readable.from([small]), ContentLength: small.length });
assert.equal((await watch.next()).value.name, "stream");
await new Upload({ client, params: { Bucket, Key: "large", Body: Readable.from([large]) } }).done();
for (const [name, bytes] of [["stream", small], ["large", large]]) {
  assert(bytes.equals(await read(name, { ChecksumMode: "ENABLED" })), name);
  assert(bytes.equals(await store.getBlob(name)), name);
}
assert(large.subarray(6_000_000, 6_000_100).equals(await read("large", { Range: "bytes=6000000-6000099" })));

await store.putBlob({ name: "café" }, small);
assert(small.equals(await read("café")));

const url = await getSignedUrl(client, new s3.GetObjectCommand({ Bucket, Key: "café" }));
assert(small.equals(Buffer.from(await (await fetch(url)).arrayBuffer())));
const post = await createPresignedPost(client, { Bucket, Key: "form", Conditions: [["content-length-range", 1, 10]] });
const form = new FormData();
for (const field of Object.entries(post.fields)) form.append(...field);
form.append("file", new Blob(["posted"]), "form.txt");
assert.equal((await fetch(post.url, { method: "POST", body: form })).status, 204);

const keys = [];
for await (const page of s3.paginateListObjectsV2({ client, pageSize: 3 }, { Bucket })) {
  keys.push(...page.Contents.map(({ Key }) => Key));
}
assert.deepEqual(keys, ["café", "form", "large", "stream"]);
await client.deleteObjects({ Bucket, Delete: { Objects: keys.map((Key) => ({ Key })) } });
assert.deepEqual(await store.list(), []);
await nc.close();
await client.deleteBucket({ Bucket });
