// The lines that differ between two values.
import { diffLines } from "diff";
import { useMemo } from "preact/hooks";
import { hexDump, textOf } from "../lib/bytes";
import { plural } from "../lib/format";
import { jsonPieces } from "../lib/json";

const CONTEXT_LINES = 4;
const EDITS_MAX = 2000; // beyond, the values are shown whole

/** Both in the most readable form that still shows their difference. */
function comparable(values: Uint8Array[]): string[] {
  const texts = values.map((value) => textOf(value));
  if (!texts.every((text) => text !== undefined)) return values.map(hexDump);
  const indented = texts.map((text) => jsonPieces(text)?.join("") ?? text);
  return indented[0] === indented[1] ? texts : indented;
}

function shortened(unchanged: string): string {
  const lines = unchanged.split("\n");
  const hidden = lines.length - 1 - 2 * CONTEXT_LINES;
  if (hidden > 1) lines.splice(CONTEXT_LINES, hidden, `⋯ ${plural(hidden, "equal line")}`);
  return lines.join("\n");
}

const marked = (sign: string, lines: string) =>
  sign + lines.slice(0, -1).replaceAll("\n", `\n${sign}`);

export function Diff({ before, after }: { before: Uint8Array; after: Uint8Array }) {
  const content = useMemo(() => {
    const [old = "", now = ""] = comparable([before, after]).map((text) => text && `${text}\n`);
    if (old === now) return <i class="muted">The values are equal.</i>;
    const changes = diffLines(old, now, { maxEditLength: EDITS_MAX }) ?? [
      { value: old, removed: true },
      { value: now, added: true },
    ];
    return changes.map(({ value, added, removed }) =>
      added ? (
        <ins>{marked("+ ", value)}</ins>
      ) : removed ? (
        <del>{marked("- ", value)}</del>
      ) : (
        <div>{marked("  ", shortened(value))}</div>
      ),
    );
  }, [before, after]);
  return (
    <pre tabIndex={0} role="group" aria-label="Difference">
      {content}
    </pre>
  );
}
