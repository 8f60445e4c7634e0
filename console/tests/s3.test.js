import assert from "node:assert/strict";
import { createHash, createHmac } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { freePort, until } from "./server.js";

const statusOf = async (url, options) => (await fetch(url, options)).status;

async function createLink(user, life, seconds) {
  await user.fill("Valid for", life);
  await user.press("Create link");
  return until(async () => {
    const link = await user.the("textbox", "Link").inputValue();
    return link.includes(`Expires=${seconds}&`) && link;
  });
}

function signedLink(port, method, path, type = "") {
  const Expires = 4102444800;
  const Signature = createHmac("sha1", "secret")
    .update(`${method}\n\n${type}\n${Expires}\n${path}`)
    .digest("base64");
  const query = new URLSearchParams({ AWSAccessKeyId: "KEY", Expires, Signature });
  return `http://127.0.0.1:${port}${path}${path.includes("?") ? "&" : "?"}${query}`;
}

/** Runs in a page. The result is the upload's ETag, and the width of the image or 0. */
async function uploadAndShow(link) {
  const canvas = new OffscreenCanvas(7, 7);
  canvas.getContext("2d");
  const response = await fetch(link, { method: "PUT", body: await canvas.convertToBlob() });
  const image = Object.assign(new Image(), { src: link.split("?")[0] });
  await new Promise((resolve) => (image.onload = image.onerror = resolve));
  return [response.headers.get("ETag"), image.naturalWidth];
}

export default {
  async "another site uploads and shows a public image, and its bucket is marked"({ start }) {
    const site = createServer((_, response) => response.end("An application")).unref();
    await once(site.listen(0, "127.0.0.1"), "listening");
    const [port, origin] = [await freePort(), `http://127.0.0.1:${site.address().port}`];
    const { server, user } = await start({
      conf: `console: on
        s3 { port: ${port}, keys: [{ id: KEY, secret: secret }], cors_origins: "${origin}" }`,
    });
    await server.objm.create("media");
    await server.objm.create("other");
    const Statement = {
      Effect: "Allow",
      Principal: "*",
      Action: "s3:GetObject",
      Resource: "arn:aws:s3:::media/<img>/*",
    };
    const configure = (method, body) =>
      statusOf(signedLink(port, method, "/media?policy"), { method, body });
    assert.equal(await configure("PUT", Buffer.from(JSON.stringify({ Statement }))), 204);

    const page = await user.page.context().browser().newPage();
    await page.goto(origin);
    for (const [key, width] of [
      ["%3Cimg%3E/a.png", 7],
      ["private.png", 0],
    ]) {
      const [etag, shown] = await page.evaluate(
        uploadAndShow,
        signedLink(port, "PUT", `/media/${key}`, "image/png"),
      );
      assert.match(etag, /^"[\da-f]{32}"$/);
      assert.equal(shown, width);
    }
    await page.close();
    site.close();

    await user.visit("objects");
    await user.the("link", "other").waitFor();
    await user.follow("media public");
    await user.follow("S3 access");
    await user.sees("This bucket is public");
    await user.seesFact("Resources", "media/<img>/*");
    await user.sees(`allows scripts from ${origin}`);
    await user.seesNo("refuses unsigned requests");
    assert.equal(await configure("DELETE"), 204);
    await user.sees("No policy");
    await user.seesNo("public");
  },

  async "a share link reads one object, with its signer's rights, until it expires"({ start }) {
    const port = await freePort();
    const conf = (rights, more = "") => `console: on
      authorization { users: [{ user: ann, password: "sécret", ${rights} }, { user: bob, password: b }] }
      s3 { port: ${port}, keys: [{ id: KEY, secret: other, user: bob }], ${more} }`;
    const { server, user } = await start({ conf: conf(""), login: { user: "bob", pass: "b" } });
    const store = await server.objm.create("my_files");
    const name = "a//größe (1)+100%?#.txt";
    await store.putBlob({ name }, Buffer.from("shared"));
    await store.putBlob({ name: "private" }, Buffer.from("private"));
    await user.visit("objects", { name: "my_files", item: name });
    await user.press("Sign in");
    await user.fill("User", "ann");
    await user.fill("Password", "sécret");
    await user.confirm("Sign in");
    await user.press("Share");
    await user.fill("Valid for", "8d");
    await user.press("Create link");
    await user.sees("from 1s to 7d");

    const link = await createLink(user, "1h", 3600);
    assert.equal(await (await fetch(link)).text(), "shared");
    const { origin, pathname, search } = new URL(link);
    for (const other of [
      origin + pathname,
      `${origin}/my.files/private${search}`,
      link.replace("Expires=3600", "Expires=7200"),
    ])
      assert.equal(await statusOf(other), 403, other);
    assert.equal(await statusOf(link, { method: "DELETE" }), 403);
    const brief = await createLink(user, "1s", 1);
    await until(async () => /expired/.test(await (await fetch(brief)).text()));

    await user.press("Access key");
    await user.fill("Access key id", "KEY");
    await user.fill("Secret", "other");
    const byKey = await createLink(user, "7d", 604800);
    await user.confirm("Cancel");
    await user.follow("S3 access");
    await user.sees("refuses unsigned requests");
    server.reload(conf('permissions { publish: "$JS.API.STREAM.INFO.*" }', "no_auth_user: bob"));
    await user.sees("has the rights of the user bob");
    await until(async () => (await statusOf(link)) === 403);
    assert.equal(await statusOf(byKey), 200);
  },

  async "a bucket shows its versioning and lifecycle rules"({ start }) {
    const port = await freePort();
    const { server, user } = await start({ conf: `console: on, s3 { port: ${port} }` });
    async function configure(setting, body) {
      const headers = { "Content-MD5": createHash("md5").update(body).digest("base64") };
      const url = `http://127.0.0.1:${port}/docs?${setting}`;
      assert.equal((await fetch(url, { method: "PUT", body, headers })).status, 200);
    }
    await server.objm.create("docs");
    await user.visit("objects", { name: "docs", tab: "S3 access" });
    await user.seesFact("Versioning", "Off");
    await configure(
      "versioning",
      "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>",
    );
    await configure(
      "lifecycle",
      `<LifecycleConfiguration><Rule><ID>drafts</ID><Status>Disabled</Status>
       <Filter><And><Prefix>&lt;b&gt;/</Prefix><Tag><Key>a</Key><Value>b</Value></Tag></And></Filter>
       <Expiration><Days>7</Days></Expiration></Rule></LifecycleConfiguration>`,
    );
    await user.seesFact("Versioning", "Suspended");
    await user.sees("Rule drafts (disabled)");
    await user.seesFact("Prefix", "<b>/");
    await user.seesFact("Tags", "a=b");
    await user.seesFact("Objects expire after", "7 days");
  },

  async "a bucket shows its S3 name, tags, ETags, folders, uploads and CORS rules"({ start }) {
    const port = await freePort();
    const { server, user } = await start({
      conf: `console: on, client_advertise: "localhost:4222", s3 { port: ${port} }`,
    });
    async function s3(method, path, body, headers) {
      const response = await fetch(`http://127.0.0.1:${port}/site.example.com${path}`, {
        method,
        body,
        headers,
      });
      const text = await response.text();
      assert.ok(response.ok, text);
      return { text, etag: response.headers.get("ETag")?.slice(1, -1) };
    }
    await s3("PUT", "");
    await s3("PUT", "/tagged", "text", { "x-amz-tagging": "team=web" });
    await (
      await server.objm.open("site_example_com")
    ).putBlob({ name: "native" }, Buffer.from("n"));
    await user.visit("objects", { filter: "site.ex" });
    await user.follow("site.example.com (site_example_com)");
    await user.sees(`S3: http://localhost:${port}/site.example.com`);
    for (const name of ["native", "tagged"]) {
      await user.follow(name);
      await user.seesFact("ETag", (await s3("HEAD", `/${name}`)).etag);
    }
    await user.seesFact("team", "web");

    await user.press("New folder");
    await user.fill("Name", "images");
    await user.confirm("Create");
    await user.sees("No objects yet");
    assert.match((await s3("GET", "?delimiter=/")).text, /<Prefix>images\/</);
    await s3("PUT", "/images/logo", "logo");
    await user.seesColumn("Objects", ["logo"]);

    const [, id] = /<UploadId>(\w+)/.exec((await s3("POST", "/水.bin?uploads")).text);
    for (const [i, mib] of [5, 1].entries())
      await s3("PUT", `/水.bin?uploadId=${id}&partNumber=${i + 1}`, Buffer.alloc(mib << 20));
    await user.follow("Open uploads");
    await user.reads(
      user.the("table", "Open uploads").locator("td"),
      new RegExp(`^水.bin ${id}\\|2\\|6(.0+)? MiB`),
    );
    await s3("DELETE", `/水.bin?uploadId=${id}`);
    await user.sees("No upload is open");

    await user.follow("S3 access");
    await user.sees("can read and write without a key");
    await user.sees("No rules");
    const cors = `<CORSConfiguration><CORSRule><AllowedOrigin>https://app.example</AllowedOrigin>
      <AllowedMethod>GET</AllowedMethod><AllowedMethod>PUT</AllowedMethod></CORSRule></CORSConfiguration>`;
    await s3("PUT", "?cors", cors, {
      "Content-MD5": createHash("md5").update(cors).digest("base64"),
    });
    await user.seesFact("Origins", "https://app.example");
    await user.seesFact("Methods", "GET, PUT");
  },
};
