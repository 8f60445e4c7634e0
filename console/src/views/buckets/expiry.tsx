// Says when a key ends, in the list and on the key's page.
import { duration } from "../../lib/format";
import { endOf } from "../../server/expiry";
import type { KeyRow } from "../../server/keys";
import { Badge } from "../../ui/parts";

export const EXPIRY_POLL_MS = 5000; // a touch changes the expiry, but not the bucket's version

/** `now` is the server's time: the browser's clock may be wrong. */
export function msLeft(row: KeyRow, now: string): number {
  return Date.parse(endOf(row) ?? "") - Date.parse(now);
}

export function Expiry({ of, now }: { of: KeyRow; now: string }) {
  const [end, left] = [endOf(of), msLeft(of, now)];
  const otherwise = of.lease ? "with its holder" : "–";
  return (
    <>
      {of.lease && <Badge>lease</Badge>}{" "}
      {end ? (
        <time dateTime={end} title={end}>
          {left > 0 ? `in ${duration(1e6 * Math.max(1000, left))}` : "now"}
        </time>
      ) : (
        otherwise
      )}
    </>
  );
}
