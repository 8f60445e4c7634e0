// Edits a JSON configuration as a form or as text. Fields that the user leaves alone stay as they are.
import { useState } from "preact/hooks";
import { errorText } from "../lib/format";
import { jsonPieces, type Members, membersOf, objectText } from "../lib/json";
import { BYTES, parseAmount, TIME, type Units, withUnit } from "../lib/units";
import { AmountField } from "./amount";
import { Field, Segments } from "./inputs";
import { Failure } from "./states";

/** Converts between a field's JSON and the text in its control. An empty control removes the field. */
interface Format {
  show: (json: string) => string;
  parse: (text: string) => string;
  /** For a control that edits a part of its field: it takes the place of `parse`, also if empty. */
  merge?: (text: string, json?: string) => string;
  /** Makes it a menu. The first is the default. */
  options?: string[];
  units?: Units;
}

export interface Setting {
  field: string;
  label: string;
  format: Format;
  placeholder?: string;
  /** Cannot change after creation. */
  isFixed?: boolean;
  isRequired?: boolean;
  appliesTo?: (shown: (field: string) => string) => boolean;
}

const isPositive = (json: string) => /^[1-9]\d*$/.test(json);

const amount = (units: Units): Format => ({
  show: (json) => (isPositive(json) ? withUnit(BigInt(json), units) : ""),
  parse: (text) => String(parseAmount(text, units)),
  units,
});

export const DURATION = amount(TIME);
export const SIZE = amount(BYTES);
export const TEXT: Format = {
  show: (json) => String(JSON.parse(json) ?? ""),
  parse: JSON.stringify,
};
export const LIST: Format = {
  show: (json) => [JSON.parse(json)].flat().join(" "),
  parse: (text) => JSON.stringify(text.match(/[^\s,]+/g)),
};
export const FLAG: Format = {
  show: (json) => (json === "true" ? "yes" : "no"),
  parse: (text) => String(text === "yes"),
  options: ["no", "yes"],
};
/** One text in an object of texts. */
export const entry = (key: string): Format => ({
  ...TEXT,
  show: (json) => String(JSON.parse(json)?.[key] ?? ""),
  merge: (text, json = "{}") => JSON.stringify({ ...JSON.parse(json), [key]: text }),
});
export const oneOf = (...options: string[]): Format => ({ ...TEXT, options });
export const wholeNumber = (max = Infinity): Format => ({
  show: (json) => (isPositive(json) ? json : ""),
  parse(text) {
    if (isPositive(text) && Number(text) <= max) return text;
    throw new Error(
      `"${text}" is not a whole number from 1 ${max < Infinity ? `to ${max}` : "up"}.`,
    );
  },
});

type Draft = { base: Members; typed: Partial<Record<string, string>>; json?: string };

/** `read` returns the edited configuration, or throws what is wrong with it. */
export function useSettings(settings: Setting[], initial: Members, purpose: "create" | "edit") {
  const [{ base, typed, json }, setDraft] = useState<Draft>({ base: initial, typed: {} });
  const [error, setError] = useState<unknown>();

  function shown(field: string): string {
    const { format } = settings.find((setting) => setting.field === field)!;
    return typed[field] ?? (base[field] ? format.show(base[field]) : (format.options?.[0] ?? ""));
  }
  const visible = settings.filter(({ appliesTo }) => appliesTo?.(shown) ?? true);

  function read(): Members {
    if (json !== undefined) return membersOf(json);
    const members = { ...base };
    for (const { field, label, format } of visible) {
      const text = typed[field]?.trim();
      try {
        if (text === undefined) continue;
        if (format.merge) members[field] = format.merge(text, base[field]);
        else members[field] = text ? format.parse(text) : undefined;
      } catch (error) {
        throw new Error(`${label}: ${errorText(error)}`);
      }
    }
    return members;
  }

  function switchTo(form: string) {
    try {
      const base = read();
      const json = form === "JSON" ? jsonPieces(objectText(base))?.join("") : undefined;
      setDraft({ base, typed: {}, json });
      setError(undefined);
    } catch (error) {
      setError(error);
    }
  }

  function control({ field, label, format, placeholder, isFixed, isRequired }: Setting) {
    const onChange = (text: string) => setDraft({ base, typed: { ...typed, [field]: text } });
    if (format.units)
      return (
        <AmountField
          key={field}
          initial={shown(field)}
          units={format.units}
          {...{ label, placeholder, onChange }}
        />
      );
    const props = {
      value: shown(field),
      disabled: isFixed && purpose === "edit",
      onInput: ({ currentTarget }: { currentTarget: { value: string } }) =>
        onChange(currentTarget.value),
    };
    return (
      <Field key={field} label={label}>
        {format.options ? (
          <select {...props}>
            {format.options.map((option) => (
              <option>{option}</option>
            ))}
          </select>
        ) : (
          <input {...props} placeholder={placeholder} required={isRequired} autocomplete="off" />
        )}
      </Field>
    );
  }

  const form = (
    <>
      <Segments
        label="Edit as"
        options={["Form", "JSON"]}
        value={json === undefined ? "Form" : "JSON"}
        onChange={switchTo}
      />
      <Failure error={error} />
      {json === undefined ? (
        <div class="settings">{visible.map(control)}</div>
      ) : (
        <Field
          label="Configuration as JSON"
          hint="Any field of the JetStream API. Durations are in nanoseconds."
        >
          <textarea
            rows={16}
            value={json}
            onInput={(event) => setDraft({ base, typed, json: event.currentTarget.value })}
          />
        </Field>
      )}
    </>
  );
  return { form, read };
}
