// Presigned S3 URLs, signature version 4. WebCrypto is not available on pages served over http.
import { sha256 } from "js-sha256";

const ALGORITHM = "AWS4-HMAC-SHA256";

export interface AccessKey {
  id: string;
  secret: string;
}

const encode = (text: string) =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`,
  );

/** Allows a GET of `path` ("bucket/key") and nothing else, for `seconds` from `now`. */
export function presign(
  endpoint: URL,
  path: string,
  key: AccessKey,
  now: Date,
  seconds: number,
): string {
  const segments = path.split("/");
  if (segments.some((segment) => segment === "." || segment === ".."))
    throw new Error('Browsers remove "." and ".." from a path, so this name cannot have a link.');
  const time = now.toISOString().replace(/[-:]|\.\d+/g, "");
  const scope = `${time.slice(0, 8)}/us-east-1/s3/aws4_request`;
  const target = `/${segments.map(encode).join("/")}`;
  const query = [
    `X-Amz-Algorithm=${ALGORITHM}`,
    `X-Amz-Credential=${encode(`${key.id}/${scope}`)}`,
    `X-Amz-Date=${time}`,
    `X-Amz-Expires=${seconds}`,
    "X-Amz-SignedHeaders=host",
  ].join("&");
  const request = `GET\n${target}\n${query}\nhost:${endpoint.host}\n\nhost\nUNSIGNED-PAYLOAD`;
  let derived: string | number[] = `AWS4${key.secret}`;
  for (const part of scope.split("/")) derived = sha256.hmac.array(derived, part);
  const signature = sha256.hmac.hex(
    derived,
    [ALGORITHM, time, scope, sha256.hex(request)].join("\n"),
  );
  return `${endpoint.origin}${target}?${query}&X-Amz-Signature=${signature}`;
}
