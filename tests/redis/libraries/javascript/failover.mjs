// Counts with ioredis through Sentinel. tests/redis/sentinel_tests.py runs it.
import { setTimeout } from "node:timers/promises";
import { Redis } from "ioredis";
import { urls } from "./settings.mjs";

async function count(key, urls) {
  const servers = urls.map((url) => new URL(url));
  const [username, password] = [servers[0].username, decodeURIComponent(servers[0].password)];
  const client = new Redis({
    name: "mymaster",
    sentinels: servers.map(({ hostname, port }) => ({ host: hostname, port: Number(port) })),
    ...{ username, password, sentinelUsername: username, sentinelPassword: password },
    ...{ tls: {}, sentinelTLS: {}, enableTLSForSentinelMode: true },
    ...{ failoverDetector: true, socketTimeout: 5000, sentinelCommandTimeout: 5000 },
  }).on("error", (error) => console.log(`${key}: ${error}`));
  const step = async () => `${await client.incr(key)} ${/laddr=(\S+)/.exec(await client.client("INFO"))[1]}`;
  for (;;) {
    const began = performance.now();
    const result = await step().then(
      (count) => `count ${count}`,
      (error) => `error ${error}`,
    );
    console.log(`${key} step ${((performance.now() - began) / 1000).toFixed(3)} ${result}`);
    await setTimeout(200);
  }
}

await Promise.all([count("ioredis:direct", urls), count("ioredis:balanced", [process.env.BALANCER_URL])]);
