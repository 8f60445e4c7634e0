// Redis commands on a bucket (HW.REDIS.WRITE in docs/reference/extensions.md).
import { fromBase64, lossyText, utf8 } from "../lib/bytes";
import { apiText } from "./api";
import type { Bucket } from "./bucket";
import { page } from "./monitoring";

export type Command = (string | Uint8Array)[];

export async function isRedisDatabase({ stream }: Bucket): Promise<boolean> {
  const name = encodeURIComponent(stream.slice("KV_".length));
  return !!(await page("redisz", `?bucket=${name}`)).is_database;
}

function requestOf(commands: Command[]): Promise<Uint8Array> {
  const parts = commands.flatMap((words) => [
    `*${words.length}\r\n`,
    ...words
      .map((word) => (typeof word === "string" ? utf8(word) : word))
      .flatMap((bytes) => [`$${bytes.length}\r\n`, bytes, "\r\n"]),
  ]);
  return new Blob(parts as BlobPart[]).arrayBuffer().then((all) => new Uint8Array(all));
}

/**
 * Runs the commands as one MULTI, and returns the lines of their replies, such as ":1". No reply may
 * hold a value. The result is null if a watched key has changed.
 */
export async function runCommands(bucket: Bucket, commands: Command[]): Promise<string[] | null> {
  const answer = await apiText(`HW.REDIS.WRITE.${bucket.stream}`, await requestOf(commands));
  const lines = lossyText(fromBase64(JSON.parse(answer).reply)).split("\r\n");
  const error = lines.find((line) => line.startsWith("-"));
  if (error) throw new Error(`The server says: ${error.slice(1)}.`);
  return lines[0] === "*-1" ? null : lines.slice(1);
}
