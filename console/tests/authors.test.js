import { headers } from "@nats-io/nats-core";
import { freePort } from "./server.js";

const HASH_OF_P = "$2a$04$abcdefghijklmnopqrstuudMegMbPN37MbpdEfAtP66w1z0RBCtLG";
const metadata = { "holdwater.audit": "true" };

export default {
  async "histories and versions show their authors, and a hashed login does not sign"({ start }) {
    const conf = `console: on, s3 { port: ${await freePort()} }
      authorization { users: [{ user: ann, password: "${HASH_OF_P}" }, { user: "<b>ci", password: b }] }`;
    const { server, user } = await start({ conf, login: { user: "<b>ci", pass: "b" } });
    const flags = await server.kvm.create("flags", { history: 5 });
    const forged = headers();
    forged.set("HW-Author", "boss");
    await server.js.publish("$KV.flags.checkout", "early", { headers: forged });
    await user.visit("buckets", { name: "flags", item: "checkout" });
    await (await server.js.jetstreamManager()).streams.update("KV_flags", { metadata });
    await flags.put("checkout", "on");
    const store = await server.objm.create("docs", {
      metadata: { ...metadata, "_holdwater.s3.versioning": "Enabled" },
    });
    await store.putBlob({ name: "plan" }, Buffer.from("first"));

    await user.press("Sign in");
    await user.fill("User", "ann");
    await user.fill("Password", "p");
    await user.confirm("Sign in");
    await user.press("Delete");
    await user.confirm("Delete");
    await user.reads(user.the("table", "History").locator("td"), /deleted\|ann\|.*on\|<b>ci\|/);
    await user.seesNo("boss");

    await user.visit("objects", { name: "docs", item: "plan" });
    await user.press("Share");
    await user.sees("Access key id");
    await user.seesNo("My login");
    await user.confirm("Cancel");
    await user.press("Delete");
    await user.confirm("Delete");
    await user.press("Deleted");
    await user.follow("plan");
    await user.reads(user.the("table", "Versions").locator("td"), /ann\|delete marker.*<b>ci\|5 B/);
  },
};
