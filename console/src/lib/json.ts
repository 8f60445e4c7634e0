// Indents JSON token by token. JSON.stringify would round large numbers and reorder keys.
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\{\s*\}|\[\s*\]|[{}[\],:]|[^\s{}[\],:"]+/g;
const DEPTH_MAX = 32; // deeper levels get no more indentation

/** The pieces of the indented text; undefined unless `text` is a JSON object or array. */
export function jsonPieces(text = ""): string[] | undefined {
  try {
    if (!(JSON.parse(text.trim()) instanceof Object)) return undefined;
  } catch {
    return undefined;
  }
  let depth = 0;
  const newline = (step: number) => "\n" + "  ".repeat(Math.min((depth += step), DEPTH_MAX));
  return text.match(TOKEN)?.map((token) => {
    if (token === "{" || token === "[") return token + newline(1);
    if (token === "}" || token === "]") return newline(-1) + token;
    if (token === ",") return token + newline(0);
    return token === ":" ? ": " : token;
  });
}

/** The fields of an object, each as JSON text, so that 64-bit numbers stay exact. */
export type Members = Partial<Record<string, string>>;

export function membersOf(text: string): Members {
  JSON.parse(text); // throws with the place of a syntax error
  const [first, ...tokens] = text.match(TOKEN) ?? [];
  if (first?.[0] !== "{") throw new Error("This must be a JSON object.");
  const members: [string, string][] = [];
  let [depth, start] = [0, 0];
  tokens.forEach((token, i) => {
    if (depth === 0 && (token === "," || token === "}")) {
      members.push([JSON.parse(tokens[start]!), tokens.slice(start + 2, i).join("")]);
      start = i + 1;
    } else if (token === "{" || token === "[") depth++;
    else if (token === "}" || token === "]") depth--;
  });
  return Object.fromEntries(members);
}

export function objectText(members: Members): string {
  const present = Object.entries(members).filter(([, value]) => value !== undefined);
  return `{${present.map(([name, value]) => `${JSON.stringify(name)}:${value}`).join()}}`;
}

/** Applies the changes from `before` to `after` to `current`, which others may have changed. */
export function mergeEdit(before: Members, after: Members, current: Members): Members {
  const merged = { ...current };
  for (const name of Object.keys({ ...before, ...after })) {
    if (after[name] === before[name]) continue;
    if (current[name] !== before[name] && current[name] !== after[name])
      throw new Error(
        `Somebody changed ${name} meanwhile. Nothing was saved: open the form again.`,
      );
    merged[name] = after[name];
  }
  return merged;
}
