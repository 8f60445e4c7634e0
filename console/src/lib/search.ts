// How the console reads what a user types to find keys or subjects.
import { LastingError } from "./load";
import { hasWildcard, isPattern, whyNoPattern } from "./subject";

/** These are fields of HW.KEYS. `contains` looks behind `prefix`. */
export interface Search {
  prefix: string;
  filter?: string;
  contains?: string;
}

/** This gives the pattern for `text`, in which a last dot means all subjects below it. */
export function patternFor(text: string): string {
  const pattern = text.trim().replace(/(^|\.)$/, "$1>");
  if (!isPattern(pattern)) throw new LastingError(whyNoPattern(text));
  return pattern;
}

/**
 * `text` is a pattern if a whole part is a wildcard. Otherwise it is a piece of a name, or with a
 * star its start. The second search, if any, is for when the first finds nothing.
 */
export function searchesFor(text: string, root: string, folder = ""): Search[] {
  const prefix = root + folder;
  if (text.startsWith(folder)) text = text.slice(folder.length);
  if (hasWildcard(text)) return [{ prefix, filter: prefix + patternFor(text) }];
  if (!text.includes("*")) return [{ prefix, contains: text }];
  const [start = "", piece, more] = text.replace(/\*+$/, "").split(/\*+/);
  if (more !== undefined)
    throw new LastingError(`"${text}" has too many stars. Use one, as in cart_12* or cart*34.`);
  const byStart = { prefix: prefix + start, contains: piece };
  return piece ? [byStart] : [byStart, { prefix, contains: start }];
}
