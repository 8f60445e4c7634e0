// A bucket's policy, and the mark of a public bucket.
import { Badge, Card, Facts } from "../../ui/parts";
import type { Stream } from "../../server/streams";

type Texts = string | string[];

interface Document {
  Statement: Statement | Statement[];
}

interface Statement {
  Principal: "*" | { AWS: Texts };
  Action: Texts;
  Resource: Texts;
  Condition?: unknown;
}

const list = (texts: Texts) => [texts].flat().map(String);

/** null: the metadata holds no policy. Older releases let clients write anything there. */
function statementsOf({ config }: Stream) {
  const text = config.name.startsWith("OBJ_") && config.metadata?.["_holdwater.s3.policy"];
  if (!text) return [];
  try {
    const { Statement }: Document = JSON.parse(text);
    return [Statement].flat().map(({ Principal, Action, Resource, Condition }) => ({
      who: list(Principal === "*" ? "*" : Principal.AWS),
      actions: list(Action),
      resources: list(Resource).map((arn) => arn.replace("arn:aws:s3:::", "")),
      condition: Condition ? JSON.stringify(Condition) : null,
    }));
  } catch {
    return null;
  }
}

export const isPublic = (stream: Stream) =>
  statementsOf(stream)?.some(({ who }) => who.includes("*")) ?? false;

export function PublicBadge({ of }: { of: Stream }) {
  return isPublic(of) ? <Badge tone="warn">public</Badge> : null;
}

export function Policy({ of }: { of: Stream }) {
  const statements = statementsOf(of);
  return (
    <Card title="Policy">
      {isPublic(of) && (
        <p class="notice warn">
          This bucket is public: its policy allows requests without a key or link.
        </p>
      )}
      {!statements && <p class="notice warn">The policy cannot be read, and allows nothing.</p>}
      {statements?.length === 0 && <p>No policy: only permissions and keys give access.</p>}
      {statements?.map(({ who, actions, resources, condition }, i) => (
        <>
          <h3>Statement {i + 1}</h3>
          <Facts
            of={[
              ["Who", who.includes("*") ? "Anyone" : who.join(", ")],
              ["Actions", actions.join(", ")],
              ["Resources", resources.join(", ")],
              ["Condition", condition],
            ]}
          />
        </>
      ))}
      <p class="muted">
        Set it with <code>aws s3api put-bucket-policy</code>.
      </p>
    </Card>
  );
}
