// Shows bytes as formatted JSON, as text or as a hex dump.
import type { ComponentChildren } from "preact";
import { useMemo, useState } from "preact/hooks";
import { hexDump, lossyText, textOf } from "../lib/bytes";
import { size } from "../lib/format";
import { jsonPieces } from "../lib/json";
import { Segments } from "./inputs";
import { toast } from "./toast";

const SHOWN_BYTES = 64 * 1024; // more only on request
const COLOURED_PIECES_MAX = 5000;

type Form = "JSON" | "Text" | "Bytes";

function coloured(pieces: string[]): ComponentChildren {
  if (pieces.length > COLOURED_PIECES_MAX) return pieces.join("");
  return pieces.map((piece, i) => {
    if (piece[0] === '"')
      return <span class={pieces[i + 1] === ": " ? "json-name" : "json-text"}>{piece}</span>;
    return /^[\w-]/.test(piece) ? <span class="json-literal">{piece}</span> : piece;
  });
}

/** `isCut`: the data is the beginning of something longer. */
export function Value({
  data,
  label = "Value",
  isCut,
}: {
  data: Uint8Array;
  label?: string;
  isCut?: boolean;
}) {
  const [chosen, setChosen] = useState<Form>();
  const [limit, setLimit] = useState(SHOWN_BYTES);
  const text = useMemo(() => textOf(data, isCut), [data]);
  const pieces = useMemo(() => jsonPieces(text), [text]);
  const forms: Form[] = pieces ? ["JSON", "Text", "Bytes"] : ["Text", "Bytes"];
  const form =
    forms.find((one) => one === chosen) ??
    (pieces ? "JSON" : text === undefined ? "Bytes" : "Text");
  const content = useMemo(
    () =>
      pieces && form === "JSON"
        ? coloured(pieces)
        : (form === "Text" ? lossyText : hexDump)(data.subarray(0, limit)),
    [data, form, limit],
  );
  const copy = () =>
    navigator.clipboard.writeText(text ?? "").then(
      () => toast("Copied."),
      () => toast("The browser refused to copy."),
    );
  return (
    <div class="stack tight">
      <div class="row spread">
        <Segments label="Show as" options={forms} value={form} onChange={setChosen} />
        <span class="row muted">
          {isCut && "first "}
          {size(data.length)}
          {text && !isCut && isSecureContext && (
            <button type="button" class="quiet" onClick={copy}>
              Copy
            </button>
          )}
        </span>
      </div>
      <pre class={form === "Bytes" ? "dump" : ""} tabIndex={0} role="group" aria-label={label}>
        {data.length ? content : <i class="muted">empty</i>}
      </pre>
      {form !== "JSON" && data.length > limit && (
        <button type="button" onClick={() => setLimit(Infinity)}>
          Show all {size(data.length)}
        </button>
      )}
    </div>
  );
}
