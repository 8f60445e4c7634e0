// The subjects of a stream, page by page (HW.KEYS in docs/reference/extensions.md).
import type { Search } from "../lib/search";
import { api, hasCode, INVALID_JSON } from "./api";

const POINT_NOT_REACHED = 19100;

export interface KeyQuery extends Partial<Search> {
  after?: string;
  limit: number;
  folders?: boolean;
  deleted?: boolean;
  values?: boolean;
  expiry?: true;
  as_of_time?: string;
}

/** A folder has only `key`, which ends with a dot. */
export interface KeyRow {
  key: string;
  seq?: number;
  time?: string;
  deleted?: boolean;
  value?: string;
  expires?: string;
  /** A lease without `ends` lasts while its holder is connected. */
  lease?: { ends?: string };
}

export interface KeyPage {
  keys: KeyRow[];
  /** For `after`; absent on the last page. */
  last?: string;
  exact?: boolean;
}

export function listKeys(stream: string, query: KeyQuery): Promise<KeyPage> {
  return api<KeyPage>(`HW.KEYS.${stream}`, { revisions: true, ...query }).catch(
    (error: unknown) => {
      // During a rolling upgrade, the stream's leader may not know that field.
      if (query.expiry && hasCode(error, INVALID_JSON))
        return listKeys(stream, { ...query, expiry: undefined });
      throw hasCode(error, POINT_NOT_REACHED)
        ? new Error("That time is still in the server's future.")
        : error;
    },
  );
}

/** This returns the page of the first search that finds something. */
export async function findKeys(stream: string, searches: Search[], query: KeyQuery) {
  let page: KeyPage = { keys: [] };
  for (const search of searches)
    if (!page.keys.length) page = await listKeys(stream, { ...query, ...search });
  return page;
}
