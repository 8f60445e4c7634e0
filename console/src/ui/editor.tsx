// Edits bytes as text or as hex. What the user does not touch stays byte for byte.
import { useState } from "preact/hooks";
import { fromHex, textOf, toHex, utf8 } from "../lib/bytes";
import { jsonPieces } from "../lib/json";
import { Field, Segments } from "./inputs";
import { Failure } from "./states";

export interface Draft {
  text: string;
  form: "Text" | "Hex";
  /** A text area knows only "\n". */
  newline?: string;
}

export function draftOf(data: Uint8Array = utf8("")): Draft {
  const text = textOf(data);
  const newlines = new Set(text?.match(/\r\n?|\n/g));
  if (text === undefined || newlines.size > 1) return { text: toHex(data), form: "Hex" };
  const [newline = "\n"] = newlines;
  return { text: text.replaceAll(newline, "\n"), form: "Text", newline };
}

export function bytesOf({ text, form, newline = "\n" }: Draft): Uint8Array {
  return form === "Hex" ? fromHex(text) : utf8(text.replaceAll("\n", newline));
}

export function Editor({
  label,
  draft,
  onChange,
  rows = 9,
}: {
  label: string;
  draft: Draft;
  onChange: (draft: Draft) => void;
  rows?: number;
}) {
  const [error, setError] = useState<unknown>();
  const pieces = jsonPieces(draft.text);
  const isBrokenJson = !pieces && /^\s*\[?\s*\{/.test(draft.text);

  function convert(form: Draft["form"]) {
    try {
      const next = form === "Hex" ? { text: toHex(bytesOf(draft)), form } : draftOf(bytesOf(draft));
      setError(next.form !== form && "These bytes cannot be edited as text without changing them.");
      onChange(next);
    } catch (error) {
      setError(error);
    }
  }

  return (
    <div class="stack tight">
      <Field label={label}>
        <textarea
          rows={rows}
          value={draft.text}
          onInput={(event) => onChange({ ...draft, text: event.currentTarget.value })}
        />
      </Field>
      <div class="row spread">
        <Segments label="Edit as" options={["Text", "Hex"]} value={draft.form} onChange={convert} />
        {pieces && (
          <button
            type="button"
            class="quiet"
            onClick={() => onChange({ ...draft, text: pieces.join("") })}
          >
            Indent JSON
          </button>
        )}
        {isBrokenJson && <span class="badge warn">not valid JSON</span>}
      </div>
      <Failure error={error} />
    </div>
  );
}
