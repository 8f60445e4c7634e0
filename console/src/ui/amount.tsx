// The field for a duration or a size. It says how it reads the text before anything is saved.
import { useState } from "preact/hooks";
import { errorText } from "../lib/format";
import { inWords, parseAmount, TIME, type Units } from "../lib/units";
import { Field } from "./inputs";

interface Props {
  label: string;
  /** The field begins with this text, and then keeps its own. */
  initial?: string;
  units?: Units;
  /** The field also takes the word "never". */
  mayBeNever?: boolean;
  hint?: string;
  name?: string;
  placeholder?: string;
  required?: boolean;
  onChange?: (text: string) => void;
}

export const isNever = (text = ""): boolean => text.trim().toLowerCase() === "never";

export function AmountField({
  label,
  initial = "",
  units = TIME,
  mayBeNever,
  hint,
  onChange,
  ...input
}: Props) {
  const [text, setText] = useState(initial);
  let reading = "";
  try {
    if (text.trim() && !(mayBeNever && isNever(text)))
      reading = `Read as ${inWords(parseAmount(text, units), units)}.`;
  } catch (error) {
    reading = errorText(error);
  }
  return (
    <Field label={label} hint={`${reading} ${hint ?? ""}`}>
      <input
        {...input}
        value={text}
        autocomplete="off"
        onInput={({ currentTarget: { value } }) => {
          setText(value);
          onChange?.(value);
        }}
      />
    </Field>
  );
}
