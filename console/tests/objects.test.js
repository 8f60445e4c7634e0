import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { serveCluster, until } from "./server.js";
import { fillShop } from "./shop.js";

const pick = (user, name, buffer) =>
  user.page.locator("input[type=file]").setInputFiles({ name, buffer, mimeType: "text/plain" });
const messagesOf = async (server) => (await server.jsm.streams.info("OBJ_files")).state.messages;

async function drop(user, name, bytes) {
  const dataTransfer = await user.page.evaluateHandle(
    ([name, bytes]) => {
      const transfer = new DataTransfer();
      transfer.items.add(new File([new Uint8Array(bytes).map((_, i) => i % 251)], name));
      return transfer;
    },
    [name, bytes],
  );
  await user.page.dispatchEvent("main", "dragover", { dataTransfer });
  await user.page.getByText("Drop to upload").dispatchEvent("drop", { dataTransfer });
}

export default {
  async "files are dropped, replaced and deleted as the official client does it"({ start }) {
    const { server, user } = await start();
    await user.visit("objects");
    await user.press("New object store");
    await user.fill("Name", "files");
    await user.confirm("Create");
    await user.sees("No objects yet");
    await user.page.evaluate(() => {
      window.shares = [];
      new MutationObserver(() => shares.push(document.querySelector("progress")?.position)).observe(
        document.body,
        { subtree: true, attributes: true },
      );
    });
    const name = "what ???.bin";
    await drop(user, name, 2_500_000);
    await user.follow(name);
    assert.ok(await user.page.evaluate(() => shares.some((share) => share > 0 && share < 1)));
    const store = await server.objm.open("files");
    assert.ok(
      Buffer.from(await store.getBlob(name)).equals(
        new Uint8Array(2_500_000).map((_, i) => i % 251),
      ),
    );
    await pick(user, name, Buffer.from("short"));
    await user.confirm("Replace");
    await user.seesValue("short", "Preview");
    await until(async () => (await messagesOf(server)) === 2);
    await user.press("Delete");
    await user.confirm("Delete");
    assert.deepEqual([(await store.info(name)).deleted, await messagesOf(server)], [true, 1]);
    await pick(user, name, Buffer.alloc(0));
    await user.seesColumn("Objects", ["0 B"], 2);
  },

  async "names beyond ASCII work in both encodings that clients use"({ start }) {
    const { server, user } = await start();
    const store = await server.objm.create("files");
    await store.putBlob({ name: "größe" }, Buffer.from("Latin-1"));
    await user.visit("objects", { name: "files", item: "größe" });
    await user.seesValue("Latin-1", "Preview");
    await user.press("Delete");
    await user.confirm("Delete");
    assert.ok((await store.info("größe")).deleted);
    await pick(user, "水", Buffer.from("UTF-8"));
    await user.follow("水");
    await user.seesValue("UTF-8", "Preview");
    assert.ok(
      await server.jsm.streams.getMessage("OBJ_files", { last_by_subj: "$O.files.M.5rC0" }),
    );
  },

  async "an upload that does not fit says so, leaves nothing, and can be retried"({ start }) {
    const { server, user } = await start();
    await server.objm.create("files", { max_bytes: 300_000 });
    await user.visit("objects", { name: "files" });
    await pick(user, "large", randomBytes(600_000));
    await user.sees("maximum bytes exceeded");
    assert.equal(await messagesOf(server), 0);
    await server.jsm.streams.update("OBJ_files", { max_bytes: -1 });
    await user.press("Retry");
    await user.seesColumn("Objects", ["large"]);
  },

  async "objects have previews, links, metadata and a checked download"({ start }) {
    const { server, user } = await start();
    await fillShop(server);
    const bytes = randomBytes(1_300_000);
    const store = await server.objm.open("assets");
    const { digest } = await store.putBlob({ name: "random" }, bytes);
    await user.visit("objects", { name: "assets" });
    await user.follow("logo-current");
    await user.follow("assets / logo.svg");
    await user.seesFact("team", "design");
    await until(() => user.the("img", "Preview").evaluate((image) => image.naturalWidth === 160));
    await user.follow("manual.txt");
    await user.seesValue(/^text\ntext\n/, "Preview");
    await user.fill("Filter objects", "RAND");
    await user.seesColumn("Objects", ["random"]);
    await user.follow("random");
    await user.seesFact("Digest", digest);
    const [download] = await Promise.all([
      user.page.waitForEvent("download"),
      user.press("Download"),
    ]);
    assert.ok(readFileSync(await download.path()).equals(bytes));

    const meta = await server.jsm.streams.getMessage("OBJ_assets", {
      last_by_subj: `$O.assets.M.${btoa("random")}`,
    });
    await server.js.publish(
      meta.subject,
      JSON.stringify({ ...meta.json(), digest: "SHA-256=wrong" }),
    );
    await user.seesFact("Digest", "SHA-256=wrong");
    await user.press("Download");
    await user.sees("do not match the object's digest");
  },

  async "each folder of a large store is listed, and one is deleted whole"({ start }) {
    const { server, user } = await start();
    await server.objm.create("files");
    const folders = { a: 5100, b: 1100, c: 3, d: 1 };
    for (const [folder, count] of Object.entries(folders))
      for (let n = 0; n < count; n++) {
        const name = `${folder}/${n}`;
        const description = { name, bucket: "files", nuid: `${folder}${n}`, size: 0, chunks: 0 };
        const token = btoa(name).replaceAll("+", "-").replaceAll("/", "_");
        server.nc.publish(`$O.files.M.${token}`, JSON.stringify(description));
      }
    await until(async () => (await messagesOf(server)) === 6204);
    await user.visit("objects", { name: "files", folder: "c/" });
    await user.seesColumn("Objects", ["0", "1", "2"]);
    await user.follow("files");
    await user.seesColumn("Objects", ["a/", "b/", "c/", "d/"]);
    await user.select("b/");
    await user.press("Delete selected");
    await user.sees("Delete 1,100 objects?");
    await (await server.objm.open("files")).putBlob({ name: "b/7" }, Buffer.from("newer"));
    await user.press("Delete");
    await user.seesValue("b/7: Somebody changed the object meanwhile.", "To delete");
    await user.confirm("Cancel");
    const { keys } = await server.api("HW.KEYS.OBJ_files", { objects: true, after: "a/999" });
    assert.deepEqual(
      keys.map(({ key }) => key),
      ["b/7", "c/0", "c/1", "c/2", "d/0"],
    );
    await user.follow("a/");
    await user.sees("only the first 5,000 names");
    await user.press("Load more");
    await user.sees("5,100 objects");
  },

  async "an upload begins again when its chunks are lost with the leader"({ serve, browse }) {
    const [server] = await serveCluster(serve);
    const persist = (call) => until(() => call().catch(() => null));
    const store = await persist(() => server.objm.create("files", { replicas: 3 }));
    const take = (...kinds) =>
      persist(() =>
        server.jsm.streams.update("OBJ_files", {
          subjects: kinds.map((kind) => `$O.files.${kind}.>`),
        }),
      );
    // A subscriber that never answers stands for a leader that has died.
    let isLost = false;
    await take("M");
    const sink = server.nc.subscribe("$O.files.C.>", { callback: () => (isLost = true) });
    await server.nc.flush();
    const user = await browse(server.url);
    await user.visit("objects", { name: "files" });
    await user.sees("No objects yet");
    await pick(user, "f", Buffer.from("whole"));
    await until(() => isLost);
    sink.unsubscribe();
    await take("M", "C");
    // During an election, the request may find no responder or get no answer.
    const stepDown = () =>
      server.nc.request("$JS.API.STREAM.LEADER.STEPDOWN.OBJ_files", "", { timeout: 10e3 });
    await persist(async () => (await stepDown()).json().success);
    // The upload gives up only if a slow machine has outlasted its time limit or its tries.
    await until(async () => {
      if (await user.the("button", "Retry").count()) await user.press("Retry");
      return user.the("link", "f").count();
    });
    assert.equal(Buffer.from(await persist(() => store.getBlob("f"))).toString(), "whole");
  },
};
