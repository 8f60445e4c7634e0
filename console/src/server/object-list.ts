// The objects of a store by folder (HW.KEYS with `objects`).
import { api, hasCode, INVALID_JSON } from "./api";

/** A search ends after it has looked at this many entries for each that it may return. */
const SCANNED_PER_ENTRY = 20;

/** A folder has only `key`, which ends with a slash. An object has `seq`. */
export interface Entry {
  key: string;
  seq?: number;
  time?: string;
  size?: number;
  link?: boolean;
}

interface Query {
  prefix: string;
  folders?: boolean;
  /** This lists the objects whose current version is a delete marker, and no others. */
  deleted?: boolean;
}

/** This stops at about `limit` entries. `part` is a piece of the name behind the prefix. */
export async function listObjects(store: string, query: Query, limit = Infinity, part = "") {
  type Page = { keys: Entry[]; last?: string };
  const entries: Entry[] = [];
  const isWanted = ({ key }: Entry) =>
    key.slice(query.prefix.length).toLowerCase().includes(part.toLowerCase());
  let [scanned, after] = [0, undefined as string | undefined];
  do {
    const page: Page = await api<Page>(`HW.KEYS.OBJ_${store}`, {
      ...query,
      objects: true,
      after,
    }).catch((error: unknown) => {
      throw hasCode(error, INVALID_JSON)
        ? new Error("The leader of this store must be upgraded before this page can list it.")
        : error;
    });
    entries.push(...page.keys.filter(isWanted));
    scanned += page.keys.length;
    after = page.last;
  } while (after && entries.length < limit && scanned < SCANNED_PER_ENTRY * limit);
  return { entries, scanned, hasMore: !!after };
}
