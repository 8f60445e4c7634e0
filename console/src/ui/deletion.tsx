// Asks before it deletes one thing or many, and names those that it could not delete.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { count, errorText, plural } from "../lib/format";
import { Dialog, type Fields } from "./dialog";
import { Field } from "./inputs";
import { Failure } from "./states";

const DELETES_AT_ONCE = 32;
const NAMES_SHOWN_MAX = 1000;

type Single = { name: string; remove: () => Promise<unknown> };
/** A folder has `expand`, which asks the server for all that is in it. */
export type Target = Single | { name: string; expand: () => Promise<Target[]> };

async function singlesOf(targets: Target[]): Promise<Single[]> {
  const lists: Single[][] = [];
  for (const target of targets)
    lists.push("expand" in target ? await singlesOf(await target.expand()) : [target]);
  return lists.flat();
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
  // The folders are read once, so that nothing is deleted which the dialog has not counted.
  const [left, setLeft] = useState<(Single & { error?: string })[]>();
  const [listError, setListError] = useState<unknown>();
  const [deleted, setDeleted] = useState(0);
  const isCancelled = useRef(false);
  useLayoutEffect(() => {
    singlesOf(targets).then(setLeft, setListError);
    return () => void (isCancelled.current = true);
  }, []);

  async function submit({ typed }: Fields) {
    if (needsTyping && typed !== "delete") throw new Error("Type delete to confirm.");
    if (!left) return null;
    const failed: typeof left = [];
    const queue = left.values();
    let done = 0;
    async function work() {
      for (const target of queue) {
        if (isCancelled.current) return;
        try {
          await target.remove();
          setDeleted(++done);
        } catch (error) {
          failed.push({ ...target, error: errorText(error) });
        }
      }
    }
    await Promise.all(Array.from({ length: DELETES_AT_ONCE }, work));
    if (isCancelled.current) return `Stopped after deleting ${plural(done, noun)}.`;
    if (failed.length) {
      setLeft(failed);
      setDeleted(0);
      throw new Error(`${plural(failed.length, noun)} could not be deleted.`);
    }
    onDone();
    return `Deleted ${plural(done, noun)}.`;
  }

  const names = left
    ?.slice(0, NAMES_SHOWN_MAX)
    .map(({ name, error }) => (error ? `${name}: ${error}` : name));
  return (
    <Dialog
      title={left ? `Delete ${plural(left.length, noun)}?` : `Counting the ${noun}s…`}
      action="Delete"
      isDangerous
      onSubmit={submit}
    >
      <p>{warning}</p>
      <pre role="group" aria-label="To delete">
        {names?.join("\n")}
        {left &&
          left.length > NAMES_SHOWN_MAX &&
          `\nand ${count(left.length - NAMES_SHOWN_MAX)} more`}
      </pre>
      <Failure error={listError} />
      {needsTyping && (
        <Field label="Type delete">
          <input name="typed" autocomplete="off" />
        </Field>
      )}
      {left && deleted > 0 && (
        <p role="status">
          Deleted {count(deleted)} of {count(left.length)}.
        </p>
      )}
    </Dialog>
  );
}
