// Controls for forms and toolbars.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { localTime } from "../lib/format";

const TYPING_MS = 250;

export function Field({
  label,
  hint,
  children,
}: {
  label: string;
  hint?: string | false;
  children: ComponentChildren;
}) {
  return (
    <div class="field">
      <label>
        <span>{label}</span>
        {children}
      </label>
      {hint && <small class="muted">{hint}</small>}
    </div>
  );
}

interface Choice<T> {
  label: string;
  value: T;
  onChange: (value: T) => void;
}

export function Segments<T extends string>({
  label,
  options,
  value,
  onChange,
}: Choice<T> & { options: readonly T[] }) {
  return (
    <div class="segments" role="group" aria-label={label}>
      {options.map((option) => (
        <button type="button" aria-pressed={option === value} onClick={() => onChange(option)}>
          {option}
        </button>
      ))}
    </div>
  );
}

/** Reports when typing pauses, and leaves what is being typed alone when the view refreshes. */
export function Input({
  label,
  value,
  onChange,
  type = "search",
  placeholder = label,
}: Choice<string> & { type?: "search" | "number" | "datetime-local"; placeholder?: string }) {
  const input = useRef<HTMLInputElement>(null);
  const typed = useRef({ timer: 0, reported: "" }).current;
  useLayoutEffect(() => {
    if (input.current && value !== typed.reported) input.current.value = typed.reported = value;
  }, [value]);
  useLayoutEffect(() => () => clearTimeout(typed.timer), []);
  const onInput = () => {
    clearTimeout(typed.timer);
    typed.timer = window.setTimeout(
      () => onChange((typed.reported = input.current?.value.trim() ?? "")),
      TYPING_MS,
    );
  };
  return (
    <input
      ref={input}
      type={type as "search"} // Preact's types take one kind of input at a time
      step={1}
      aria-label={label}
      placeholder={placeholder}
      spellcheck={false}
      autocapitalize="off"
      onInput={onInput}
    />
  );
}

/** The value is in RFC 3339, or empty; the user sees local time. */
export function TimeInput({ label, value, onChange }: Choice<string>) {
  const local = localTime(value).replace(" ", "T").replace(/:00$/, ""); // as the browser writes it
  const report = (text: string) => {
    const isYearUnfinished = text.startsWith("0");
    if (!isYearUnfinished) onChange(new Date(text).toJSON() ?? "");
  };
  return (
    <label class="row muted time">
      {label}
      <Input type="datetime-local" label={label} value={local} onChange={report} />
    </label>
  );
}
