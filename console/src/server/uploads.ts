// A store's open multipart uploads, from their records (docs/internals/format.md#multipart-uploads).
import { fromBase64, lossyText } from "../lib/bytes";
import { listKeys } from "./keys";

const PREFIX = "$HW.U.";
const VERSION = 1;
const STAGE_OPEN = 0;

export interface OpenUpload {
  id: string;
  name: string;
  started: string;
  parts: number;
  size: number;
}

/** The first `wanted` numbers behind the version, and the bytes after them. Null: unreadable. */
function parse(bytes: Uint8Array, wanted: number) {
  if (bytes[0] !== VERSION) return null;
  const numbers: number[] = [];
  for (let at = 1, value = 0, scale = 1; at < bytes.length; at++) {
    const byte = bytes[at]!;
    value += (byte & 0x7f) * scale;
    scale *= 0x80;
    if (byte & 0x80) continue;
    if (numbers.push(value) === wanted) return { numbers, rest: bytes.subarray(at + 1) };
    [value, scale] = [0, 1];
  }
  return null;
}

/** Oldest first, and at most `limit`. An upload's head is listed right before its parts. */
export async function listUploads(store: string, limit: number) {
  const uploads: OpenUpload[] = [];
  let unreadable = 0;
  let after: string | undefined;
  do {
    const page = await listKeys(`OBJ_${store}`, {
      prefix: PREFIX,
      values: true,
      limit: 1000,
      after,
    });
    for (const { key, value, time = "" } of page.keys) {
      const [id = "", part] = key.slice(PREFIX.length).split(".");
      const record = parse(fromBase64(value), part ? 3 : 2);
      const last = uploads.at(-1);
      if (!record) unreadable++;
      else if (!part) {
        const [stage, nameLength] = record.numbers;
        const name = lossyText(record.rest.subarray(0, nameLength));
        if (stage === STAGE_OPEN) uploads.push({ id, name, started: time, parts: 0, size: 0 });
      } else if (last?.id === id) {
        const [, , size = 0] = record.numbers;
        last.parts++;
        last.size += size;
      }
    }
    after = page.last;
  } while (after && uploads.length <= limit);
  return { uploads: uploads.slice(0, limit), unreadable, hasMore: uploads.length > limit };
}
