// Asks before it deletes one thing or many, and names those that it could not delete.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { count, errorText, plural } from "../lib/format";
import { Dialog, type Fields } from "./dialog";
import { Field } from "./inputs";

export interface Target {
  name: string;
  remove: () => Promise<unknown>;
}

export interface Question {
  noun: string;
  warning?: string;
  /** The user must type a word to confirm. */
  needsTyping?: boolean;
}

type Props = Question & { targets: Target[]; onDone: () => void };

export function DeleteDialog({
  noun,
  warning = "This cannot be undone.",
  needsTyping,
  targets,
  onDone,
}: Props) {
  const [left, setLeft] = useState<(Target & { error?: string })[]>(targets);
  const [deleted, setDeleted] = useState(0);
  const isCancelled = useRef(false);
  useLayoutEffect(() => () => void (isCancelled.current = true), []);

  async function submit({ typed }: Fields) {
    if (needsTyping && typed !== "delete") throw new Error("Type delete to confirm.");
    const failed = [];
    for (const target of left) {
      if (isCancelled.current) return "Stopped deleting.";
      try {
        await target.remove();
        setDeleted((n) => n + 1);
      } catch (error) {
        failed.push({ ...target, error: errorText(error) });
      }
    }
    if (failed.length) {
      setLeft(failed);
      throw new Error(`${plural(failed.length, noun)} could not be deleted.`);
    }
    onDone();
    return `Deleted ${plural(targets.length, noun)}.`;
  }

  return (
    <Dialog
      title={`Delete ${plural(left.length, noun)}?`}
      action="Delete"
      isDangerous
      onSubmit={submit}
    >
      <p>{warning}</p>
      <pre role="group" aria-label="To delete">
        {left.map(({ name, error }) => (error ? `${name}: ${error}` : name)).join("\n")}
      </pre>
      {needsTyping && (
        <Field label="Type delete">
          <input name="typed" autocomplete="off" />
        </Field>
      )}
      {deleted > 0 && (
        <p role="status">
          Deleted {count(deleted)} of {count(targets.length)}.
        </p>
      )}
    </Dialog>
  );
}
