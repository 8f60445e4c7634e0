// Who reaches a store through the S3 port without a key, and from which web pages.
import { endpointOf, s3Name, type S3Port, s3Port } from "../../server/s3";
import { Card, Facts } from "../../ui/parts";
import type { TabProps } from "../kind";
import { Lifecycle } from "./lifecycle";
import { isPublic, Policy } from "./policy";

const CORS_FIELDS = Object.entries({
  origins: "Origins",
  methods: "Methods",
  headers: "Request headers",
  expose_headers: "Exposed headers",
  max_age_seconds: "Seconds cached",
});

export function UnsignedAccess({ s3 }: { s3: S3Port }) {
  const who = s3.tls_verify ? "Anyone with a client certificate" : "Anyone who reaches the S3 port";
  switch (s3.unsigned_access) {
    case "open":
      return <p class="notice warn">{who} can read and write without a key or link.</p>;
    case "user":
      return (
        <p class="notice warn">
          {who} has the rights of the user {s3.unsigned_user}, without a key or link.
        </p>
      );
    case "refused":
      return (
        <p class="notice good">
          This server refuses unsigned requests for this bucket
          {s3.tls_verify && ", unless a client certificate logs them in"}.
        </p>
      );
    default:
      return null;
  }
}

/** Any client may write the stream's metadata: null if it holds no list of rules. */
function parseCors(text: string): [string, string | null][][] | null {
  try {
    const { rules }: { rules: Record<string, unknown>[] } = JSON.parse(text);
    return rules.map((rule) =>
      CORS_FIELDS.map(([field, title]) => [title, [rule[field]].flat().join(", ") || null]),
    );
  } catch {
    return null;
  }
}

export function S3Access({ stream, name }: TabProps) {
  const s3 = s3Port();
  const text = stream.config.metadata?.["_holdwater.s3.cors"];
  const rules = text ? parseCors(text) : [];
  return (
    <>
      <Card title="S3 port">
        {s3 ? (
          <>
            <Facts
              of={[
                ["Endpoint", endpointOf(s3)],
                ["Bucket", s3Name(name)],
              ]}
            />
            {(s3.unsigned_access !== "refused" || !isPublic(stream)) && <UnsignedAccess s3={s3} />}
          </>
        ) : (
          <p class="muted">This server has no S3 port.</p>
        )}
      </Card>
      <Policy of={stream} />
      <Lifecycle of={stream} />
      <Card title="CORS">
        {!rules && <p class="notice warn">The rules cannot be read.</p>}
        {rules?.length === 0 && (
          <p>
            No rules:{" "}
            {s3?.cors_origins
              ? `the server allows scripts from ${s3.cors_origins.join(", ")}.`
              : "scripts on other sites cannot read this bucket."}
          </p>
        )}
        {rules?.map((facts, i) => (
          <>
            <h3>Rule {i + 1}</h3>
            <Facts of={facts} />
          </>
        ))}
        <p class="muted">
          Set them with <code>aws s3api put-bucket-cors</code>.
        </p>
      </Card>
    </>
  );
}
