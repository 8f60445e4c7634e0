// The streams that one lost disk would destroy.
import { useCell } from "../../lib/cell";
import { count, plural } from "../../lib/format";
import { diagnosis } from "../../server/cluster";
import { Prose } from "../../ui/parts";

const NAMED_MAX = 20;

export function SingleCopies() {
  const now = useCell(diagnosis);
  if (!now?.single_copy_count) return null;
  const total = now.single_copy_count;
  const names = now.single_copy_streams
    .slice(0, NAMED_MAX)
    .map(({ account, stream }) => (account === "$G" ? stream : `${account} > ${stream}`));
  return (
    <section class="notice warn" aria-label="Streams with one copy">
      <b>{plural(total, "stream")} with only one copy</b>
      <p>
        {names.join(", ")}{" "}
        {total > names.length && (
          <a href={`clusterz?limit=${total}`}>and {count(total - names.length)} more</a>
        )}
      </p>
      <p>
        Such a stream is offline while its server is down, and is lost with that disk.{" "}
        <Prose text={now.single_copy_remedy ?? ""} />
      </p>
    </section>
  );
}
