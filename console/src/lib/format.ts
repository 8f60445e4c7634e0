// Numbers, sizes and times as people read them.
const whole = new Intl.NumberFormat("en", { maximumFractionDigits: 0 });
const tenths = new Intl.NumberFormat("en", { maximumFractionDigits: 1 });

export const count = (n: number): string => whole.format(n);
const brief = (n: number): string => (n < 100 ? tenths : whole).format(n);

export function plural(n: number, noun: string): string {
  return `${count(n)} ${noun}${n === 1 ? "" : "s"}`;
}

export function size(bytes: number): string {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power ? `${brief(bytes / 1024 ** power)} ${"KMGTP"[power - 1]}iB` : `${count(bytes)} B`;
}

const TIME_UNITS = [
  ["d", 86400e9],
  ["h", 3600e9],
  ["min", 60e9],
  ["s", 1e9],
  ["ms", 1e6],
] as const;

export function duration(ns: number): string {
  const [unit, length] = TIME_UNITS.find(([, length]) => ns >= length) ?? ["µs", 1e3];
  return `${brief(ns / length)} ${unit}`;
}

/** "2026-01-02 03:04:05" in the browser's time zone; "" for a text that is no time. */
export function localTime(time: string): string {
  const date = new Date(time);
  const shifted = new Date(date.getTime() - date.getTimezoneOffset() * 60e3);
  return isNaN(shifted.getTime()) ? "" : shifted.toISOString().slice(0, 19).replace("T", " ");
}

export function errorText(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}
