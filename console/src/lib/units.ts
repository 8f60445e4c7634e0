// Durations and sizes in forms. Unlike format.ts, this never rounds what it shows.
import { plural } from "./format";

/** The first spelling is the one that the console writes. */
type Unit = [factor: number, noun: string, ...spellings: string[]];
/** The largest comes first. */
export type Units = Unit[];

export const TIME: Units = [
  [86400e9, "day", "d"],
  [3600e9, "hour", "h"],
  [60e9, "minute", "m", "min"],
  [1e9, "second", "s"],
  [1e6, "millisecond", "ms"],
  [1, "nanosecond", "ns"],
];
/** As for the nats tool, K, KB and KiB are all 1,024 bytes, and a number alone counts bytes. */
export const BYTES: Units = [
  ...[..."TGMK"].map((x, i): Unit => [1024 ** (4 - i), `${x}iB`, `${x}iB`, `${x}B`, `${x}i`, x]),
  [1, "byte", "B"],
];

export function withUnit(amount: bigint, units: Units): string {
  const [factor, , spelling] = units.find(([factor]) => !(amount % BigInt(factor)))!;
  return `${amount / BigInt(factor)}${spelling}`;
}

/** The result is like "1 hour 30 minutes" or "1 GiB 512 MiB". */
export function inWords(amount: bigint, units: Units): string {
  const parts = units.flatMap(([factor, noun]) => {
    const n = Number(amount / BigInt(factor));
    amount %= BigInt(factor);
    return n ? plural(n, noun).replace("Bs", "B") : [];
  });
  return parts.join(" ") || "0";
}

/** Reads "90s", "1h 30m" or "1.5 GiB". */
export function parseAmount(text: string, units: Units): bigint {
  if (/^\s*\d+\s*$/.test(text) && (units === BYTES || !Number(text))) return BigInt(text);
  let sum = 0n;
  const rest = text.replace(/(\d+)(?:\.(\d+))?\s*([a-z]+)/gi, (term, whole, part = "", typed) => {
    if (units === TIME && typed === "M")
      throw new Error(`"${term}" could be minutes or months. Write m for minutes, or d for days.`);
    const isTyped = (spelling: string) => spelling.toLowerCase() === typed.toLowerCase();
    const unit = units.find(([, , ...spellings]) => spellings.some(isTyped));
    if (!unit) return term;
    sum += (BigInt(whole + part) * BigInt(unit[0])) / 10n ** BigInt(part.length);
    return "";
  });
  if (rest.trim())
    throw new Error(
      `"${text}" is not a number with a unit (${units.map((unit) => unit[2]).join(", ")}).`,
    );
  return sum;
}

export const parseTime = (text = ""): number => Number(parseAmount(text, TIME));
