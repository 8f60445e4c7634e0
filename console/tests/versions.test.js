import assert from "node:assert/strict";
import { freePort } from "./server.js";

export default {
  async "a deleted object shows its versions, and one is restored"({ start }) {
    const port = await freePort();
    const { server, user } = await start({ conf: `console: on, s3 { port: ${port} }` });
    const s3 = (method, path, body) =>
      fetch(`http://127.0.0.1:${port}/docs${path}`, { method, body });
    const store = await server.objm.create("docs");
    await s3(
      "PUT",
      "?versioning",
      "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
    );
    const first = (await s3("PUT", "/é.txt", "first")).headers.get("x-amz-version-id");
    await store.putBlob({ name: "draft" }, Buffer.from("second"));
    await store.update("draft", { name: "final" });
    await store.putBlob({ name: "é.txt" }, Buffer.from("by nats.js"));

    await user.visit("objects", { name: "docs", item: "é.txt" });
    const cells = user.the("table", "Versions").locator("td");
    await user.reads(cells, /10 B\|current\|.*5 B\|Restore$/);
    await user.press("Delete");
    await user.sees("Its versions stay");
    await user.confirm("Delete");
    await user.seesColumn("Objects", ["final"]);
    await user.press("Deleted");
    await user.seesColumn("Objects", ["draft", "é.txt"]);
    await user.follow("é.txt");
    await user.press(`Restore ${first}`);
    await user.confirm("Restore");
    await user.reads(cells, /5 B\|current\|.*delete marker.*10 B.*5 B\|Restore$/);
    assert.equal(await (await s3("GET", "/é.txt")).text(), "first");
    assert.equal(Buffer.from(await store.getBlob("é.txt")).toString(), "first");
  },
};
