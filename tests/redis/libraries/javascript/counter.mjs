// counter.mjs limiter counts until it is ended, with the output that lib/resp/programs.py describes.
import { setTimeout } from "node:timers/promises";
import { Redis } from "ioredis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { urls } from "./settings.mjs";

function limiter() {
  const limiter = new RateLimiterRedis({ storeClient: new Redis(urls[0]), points: 1e9, duration: 3600 });
  return async () => `${(await limiter.consume("visitor")).consumedPoints} -`;
}

const step = { limiter }[process.argv[2]]();
for (;;) {
  const began = performance.now();
  const result = await step().then(
    (count) => `count ${count}`,
    (error) => `error ${error}`,
  );
  console.log(`step ${((performance.now() - began) / 1000).toFixed(3)} ${result}`);
  await setTimeout(20);
}
