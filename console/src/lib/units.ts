// Durations and sizes in forms. Unlike format.ts, this never rounds what it shows.
/** The largest first. */
export type Units = Record<string, number>;

export const TIME: Units = { d: 86400e9, h: 3600e9, m: 60e9, min: 60e9, s: 1e9, ms: 1e6, ns: 1 };
export const BYTES: Units = { TiB: 2 ** 40, GiB: 2 ** 30, MiB: 2 ** 20, KiB: 2 ** 10, B: 1 };

export function withUnit(amount: bigint, units: Units): string {
  const [unit, factor] = Object.entries(units).find(([, factor]) => !(amount % BigInt(factor)))!;
  return `${amount / BigInt(factor)}${unit}`;
}

/** Reads "90s", "1h 30m" or "1.5 GiB". */
export function parseAmount(text: string, units: Units): bigint {
  let sum = 0n;
  const rest = text.replace(/(\d+)(?:\.(\d+))?\s*([a-z]+)/gi, (term, whole, part = "", unit) => {
    const name = Object.keys(units).find((name) => name.toLowerCase() === unit.toLowerCase());
    if (!name) return term;
    sum += (BigInt(whole + part) * BigInt(units[name]!)) / 10n ** BigInt(part.length);
    return "";
  });
  if (rest.trim() && text !== "0")
    throw new Error(`"${text}" is not a number with a unit (${Object.keys(units).join(", ")}).`);
  return sum;
}
