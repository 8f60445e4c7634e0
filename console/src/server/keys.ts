// The subjects of a stream, page by page (HW.KEYS in docs/reference/extensions.md).
import { hasWildcard } from "../lib/subject";
import { api, hasCode } from "./api";

const INVALID_JSON = 10025;
const POINT_NOT_REACHED = 19100;

export interface KeyQuery {
  prefix?: string;
  filter?: string;
  contains?: string;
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

/** What a user typed is a pattern when it has wildcards, and else a part of the name. */
export function searchFor(text: string, prefix = ""): Partial<KeyQuery> {
  return hasWildcard(text) ? { prefix, filter: prefix + text } : { prefix, contains: text };
}
