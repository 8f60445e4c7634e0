// What a bucket keeps and what it removes: its versioning and lifecycle rules.
import { plural } from "../../lib/format";
import type { Stream } from "../../server/streams";
import { Card, Facts } from "../../ui/parts";

interface Rule {
  id: string;
  disabled?: boolean;
  prefix?: string;
  tags?: Record<string, string>;
  size_min?: number;
  size_below?: number;
  days?: number;
  date?: string;
  markers?: string;
  noncurrent_days?: number;
  newer_versions?: number;
  abort_days?: number;
}

const amount = (n: number | undefined, unit: string) => (n ? plural(n, unit) : null);

function factsOf(rule: Rule): [string, string | null][] {
  const tags = Object.entries(rule.tags ?? {}).map((tag) => tag.join("="));
  return [
    ["Prefix", rule.prefix ? String(rule.prefix) : null],
    ["Tags", tags.join(", ") || null],
    ["Size at least", amount(rule.size_min, "byte")],
    ["Size below", amount(rule.size_below, "byte")],
    ["Objects expire after", amount(rule.days, "day")],
    ["Objects expire from", rule.date ? String(rule.date) : null],
    ["Old versions expire after", amount(rule.noncurrent_days, "day")],
    ["Old versions kept", amount(rule.newer_versions, "version")],
    ["Expired delete markers", rule.markers === "remove" ? "removed" : null],
    ["Uploads are aborted after", amount(rule.abort_days, "day")],
  ];
}

/** null: the text holds no rules. Older releases let clients write anything there. */
function parseRules(text: string) {
  try {
    const { rules }: { rules: Rule[] } = JSON.parse(text);
    return rules.map((rule) => ({
      title: `Rule ${rule.id}${rule.disabled ? " (disabled)" : ""}`,
      facts: factsOf(rule),
    }));
  } catch {
    return null;
  }
}

export function Lifecycle({ of: { config } }: { of: Stream }) {
  const text = config.metadata?.["_holdwater.s3.lifecycle"];
  const rules = text ? parseRules(text) : [];
  return (
    <Card title="Versions and expiry">
      <Facts
        of={[
          ["Versioning", config.metadata?.["_holdwater.s3.versioning"] || "Off"],
          ["Lifecycle rules", rules ? rules.length || "None" : "Unreadable"],
        ]}
      />
      {rules?.map(({ title, facts }) => (
        <>
          <h3>{title}</h3>
          <Facts of={facts} />
        </>
      ))}
    </Card>
  );
}
