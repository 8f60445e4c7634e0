// The rules of subjects.
export function hasWildcard(subject: string): boolean {
  return /(^|\.)[*>](\.|$)/.test(subject);
}

/** Whether one can subscribe to it. */
export function isPattern(subject: string): boolean {
  return (
    !/(^|\.)>\./.test(subject) && subject.split(".").every((token) => /^[^\0- ]+$/.test(token))
  );
}

export function whyNoPattern(text: string): string {
  return `"${text}" is no valid subject or pattern. Dots separate its parts, which may not be empty or have blanks. * stands for one part, and > for all parts up to the end.`;
}

export function isLiteral(subject: string): boolean {
  return isPattern(subject) && !hasWildcard(subject);
}

export function matches(pattern: string, subject: string): boolean {
  const wanted = pattern.split(".");
  const tokens = subject.split(".");
  const fitsLength =
    wanted.at(-1) === ">" ? tokens.length >= wanted.length : tokens.length === wanted.length;
  return fitsLength && wanted.every((token, i) => ["*", ">", tokens[i]].includes(token));
}
