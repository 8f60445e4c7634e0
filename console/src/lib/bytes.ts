// Bytes to text and back.
export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);

/** Undefined for binary data. `isCut`: the bytes may end within a character. */
export function textOf(bytes: Uint8Array, isCut = false): string | undefined {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes, {
      stream: isCut,
    });
    return /[\0-\x08\x0e-\x1a]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

export const lossyText = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** The beginning of a value, for one line of a table. */
export function excerpt(bytes: Uint8Array): string {
  return textOf(bytes.subarray(0, 160), bytes.length > 160) ?? toHex(bytes.subarray(0, 32));
}

export function fromBase64(text = ""): Uint8Array {
  const binary = atob(text);
  return new Uint8Array(binary.length).map((_, i) => binary.charCodeAt(i));
}

export function toBase64Url(bytes: Iterable<number>): string {
  return btoa(String.fromCharCode(...bytes))
    .replaceAll("+", "-")
    .replaceAll("/", "_");
}

export function toHex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join(" ");
}

export function fromHex(text: string): Uint8Array {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 || /[^\da-f]/i.test(digits))
    throw new Error("Hex takes two digits a byte, such as 00 ff 1a.");
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}

export function hexDump(bytes: Uint8Array): string {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const row = bytes.subarray(at, at + 16);
    const letters = String.fromCharCode(...row).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${toHex(row).padEnd(47)}  ${letters}`);
  }
  return lines.join("\n");
}
