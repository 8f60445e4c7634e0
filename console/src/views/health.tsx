// The status and the findings of the whole cluster, as the server has judged them.
import { useCell } from "../lib/cell";
import { plural } from "../lib/format";
import { href } from "../lib/route";
import { type Finding, verdict } from "../server/cluster";
import { isReachable, samples } from "../server/samples";
import { Badge, Prose, type Tone } from "../ui/parts";

const STATUSES: Record<string, [title: string, tone: Tone]> = {
  ok: ["Healthy", "good"],
  warning: ["Needs attention", "warn"],
  degraded: ["Degraded", "warn"],
  outage: ["Outage", "bad"],
  restoring: ["Restoring", "bad"],
};

const TONES: Record<Finding["severity"], Tone> = {
  critical: "bad",
  warning: "warn",
  info: "plain",
};

/** The status `warning` also stands for critical findings that stop no stream. */
function lookOf(status: string, [worst]: Finding[]): [title: string, tone: Tone] {
  const [title, tone] = STATUSES[status] ?? [status, "warn"];
  return [title, worst?.severity === "critical" ? "bad" : tone];
}

/** What a server has found about itself does not name it. */
function Text({ of: { servers, text } }: { of: Finding }) {
  const words = text.split(/[\s,:;()]+/);
  const areNamed = servers.every((name) => words.includes(name));
  // A server without a name goes by its long id.
  const ownId = samples.value.at(-1)?.varz.server_id;
  const names = servers.map((name) => (name === ownId ? "This server" : name));
  return (
    <>
      {!areNamed && <b>{names.join(", ")}: </b>}
      <Prose text={/[.?]$/.test(text) ? text : `${text}.`} />
    </>
  );
}

/** The server's next step names commands. A stream's limit is also in the console's form. */
function NextStep({ of: { kind, text, next } }: { of: Finding }) {
  const [, prefix, name] =
    (/^stream_f(ull|illing)$/.test(kind) && / > (KV_|OBJ_)?(\S+) /.exec(text)) || [];
  const view = prefix === "KV_" ? "buckets" : prefix ? "objects" : "streams";
  return (
    <>
      <Prose text={next} />
      {name && (
        <>
          {" Or use Configure on the page of "}
          <a href={href({ view, name })}>{name}</a>.
        </>
      )}
    </>
  );
}

export function Health() {
  const now = useCell(verdict);
  const isCurrent = useCell(isReachable);
  if (!now)
    return isCurrent ? null : (
      <section class="notice warn" aria-label="Health">
        <b>Unknown</b>
        <p>The state is unknown, as the console cannot read /clusterz of this server.</p>
      </section>
    );
  const [title, tone] = lookOf(now.status, now.findings);
  return (
    <section class="card" aria-label="Health">
      <p class={`notice ${tone}`}>
        <b>{title}</b>
        <span>{now.findings.length ? plural(now.findings.length, "finding") : "No findings"}</span>
      </p>
      {now.findings.map((finding) => (
        <div class="finding">
          <span>
            <Badge tone={TONES[finding.severity]}>{finding.severity}</Badge>
          </span>
          <div>
            <p>
              <Text of={finding} />
            </p>
            <p class="muted">
              <NextStep of={finding} />
            </p>
          </div>
        </div>
      ))}
    </section>
  );
}

/** The worst finding, above the views that do not have the whole list. */
export function HealthBanner() {
  const now = useCell(verdict);
  if (!now || now.status === "ok") return null;
  const [title, tone] = lookOf(now.status, now.findings);
  const [worst] = now.findings;
  return (
    <section class={`notice ${tone}`} aria-label="Cluster health">
      <b>{title}</b>
      <p>
        {worst && (
          <>
            <Text of={worst} /> <NextStep of={worst} />{" "}
          </>
        )}
        <a href={href({ view: "overview" })}>Show all findings</a>
      </p>
    </section>
  );
}
