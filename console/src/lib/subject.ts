// The rules of subjects.
export function hasWildcard(subject: string): boolean {
  return /(^|\.)[*>](\.|$)/.test(subject);
}

export function isLiteral(subject: string): boolean {
  return !hasWildcard(subject) && subject.split(".").every((token) => /^[^\0- ]+$/.test(token));
}

export function matches(pattern: string, subject: string): boolean {
  const wanted = pattern.split(".");
  const tokens = subject.split(".");
  const fitsLength =
    wanted.at(-1) === ">" ? tokens.length >= wanted.length : tokens.length === wanted.length;
  return fitsLength && wanted.every((token, i) => ["*", ">", tokens[i]].includes(token));
}
