// Tells the user what the console may do, and how to get more.
import { useCell } from "../lib/cell";
import { samples } from "../server/samples";
import { session, signOut } from "../server/session";
import { show } from "../ui/dialog";
import { Icon } from "../ui/icon";
import { Badge, Prose } from "../ui/parts";
import { SignIn } from "./sign-in";

export function SessionStatus() {
  const now = useCell(session);
  const hasUsers = useCell(samples).at(-1)?.varz.auth_required;
  if (now.state === "starting") return <Badge>Connecting</Badge>;
  if (now.state === "read-only") return <Badge>Read-only</Badge>;
  const signIn = (
    <button class="quiet" onClick={() => show(<SignIn url={now.url} />)}>
      Sign in
    </button>
  );
  if (now.state === "signed-out")
    return (
      <>
        <Badge>Read-only</Badge>
        {signIn}
      </>
    );
  return (
    <>
      {now.connection ? (
        <Badge tone="good">{now.login?.keyName ?? now.login?.name ?? "Connected"}</Badge>
      ) : (
        <Badge tone="warn">Offline</Badge>
      )}
      {now.login ? (
        <button class="quiet" onClick={signOut}>
          Sign out
        </button>
      ) : (
        hasUsers && signIn
      )}
    </>
  );
}

export function ReadOnlyNotice() {
  const now = useCell(session);
  if (now.state !== "read-only" && now.state !== "signed-out") return null;
  const reason =
    now.state === "read-only" ? now.reason : "Keys, objects and messages need a login.";
  return (
    <div class="notice">
      <Icon name="lock" />
      <p>
        <b>You see monitoring figures only.</b> <Prose text={reason} />
      </p>
      {now.state === "signed-out" && (
        <button class="primary" onClick={() => show(<SignIn url={now.url} />)}>
          Sign in
        </button>
      )}
    </div>
  );
}
