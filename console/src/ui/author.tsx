// Who wrote a message of an audited stream. Before `since`, any client could set the header.
import { useLoad } from "../lib/load";
import { getMessage, type Message } from "../server/messages";

export function Author({ of, since }: { of: Message; since: number }) {
  const name = of.headers.find(([name]) => name === "HW-Author")?.[1];
  return Date.parse(of.time) < since ? null : (
    <span class="author" title={name}>
      {name}
    </span>
  );
}

/** For descriptions of objects, which are read without their headers. */
export function ObjectAuthor({
  of,
  since,
}: {
  of: { bucket: string; seq: number };
  since: number;
}) {
  const { bucket, seq } = of;
  const { data } = useLoad(() => getMessage(`OBJ_${bucket}`, { seq }), [bucket, seq]);
  return data ? <Author of={data} since={since} /> : null;
}
