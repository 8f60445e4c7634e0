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
