// Redis keys as the keys of a bucket, and back. src/proto/redis/redis_key.h has the rules.
import { utf8 } from "./bytes";

const PLAIN = /[-/=\w]/;
const ESCAPE = /=((?:3D)*)([\dA-F]{2})/g;

const isEscaped = (hex: string) => !/[-/=\w:]/.test(String.fromCharCode(parseInt(hex, 16)));
const isPadding = (piece: string) => /^=*$/.test(piece);

function encodePiece(piece: string): string {
  if (isPadding(piece)) return `${piece}=`;
  const guarded = piece.replace(ESCAPE, (all, _, hex) =>
    isEscaped(hex) ? `=3D${all.slice(1)}` : all,
  );
  return Array.from(utf8(guarded), (byte) => {
    const letter = String.fromCharCode(byte);
    return PLAIN.test(letter) ? letter : `=${byte.toString(16).toUpperCase().padStart(2, "0")}`;
  }).join("");
}

export const bucketKeyOf = (redisKey: string): string =>
  redisKey.split(":").map(encodePiece).join(".");

/** The result has one character for each byte. */
function decodePiece(piece: string): string {
  if (isPadding(piece)) return piece.slice(1);
  return piece.replace(ESCAPE, (all, guards, hex) => {
    if (!isEscaped(hex)) return all;
    return guards ? `=${all.slice(3)}` : String.fromCharCode(parseInt(hex, 16));
  });
}

export function redisKeyOf(bucketKey: string): Uint8Array {
  const bytes = bucketKey.split(".").map(decodePiece).join(":");
  return Uint8Array.from(bytes, (byte) => byte.charCodeAt(0));
}
