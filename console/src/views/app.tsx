// The frame around all views.
import { useEffect, useErrorBoundary, useLayoutEffect, useRef } from "preact/hooks";
import { useCell } from "../lib/cell";
import { href, type Route, route } from "../lib/route";
import { diagnosis } from "../server/cluster";
import { isReachable } from "../server/samples";
import { session } from "../server/session";
import { DialogHost } from "../ui/dialog";
import { Icon } from "../ui/icon";
import { Empty, Failure, Loading } from "../ui/states";
import { ThemeButton } from "../ui/theme";
import { Toast } from "../ui/toast";
import { SessionStatus } from "./access";
import { buckets } from "./buckets/buckets";
import { Clients } from "./clients/clients";
import { Cluster } from "./cluster/cluster";
import { Consumers } from "./consumers/consumers";
import { HealthBanner } from "./health";
import { Keys } from "./keys/keys";
import { KindList } from "./kind-list";
import { KindPage } from "./kind-page";
import { Events } from "./messaging/events";
import { Messaging } from "./messaging/messaging";
import { objects } from "./objects/objects";
import { Transfers } from "./objects/transfers";
import { Overview } from "./overview/overview";
import { streams } from "./streams/streams";

const VIEWS = [
  ["overview", "Overview"],
  ["cluster", "Cluster"],
  ["buckets", "Key-value"],
  ["objects", "Objects"],
  ["streams", "Streams"],
  ["consumers", "Consumers"],
  ["clients", "Clients"],
  ["messaging", "Messaging"],
  ["events", "Events"],
  ["keys", "Keys"],
] as const;

function View({ at }: { at: Route }) {
  const [error, reset] = useErrorBoundary();
  useEffect(reset, [at]);
  const kind = [buckets, objects, streams].find(({ view }) => view === at.view);
  if (error) return <Failure error={error} />;
  if (at.view === "overview") return <Overview />;
  if (at.view === "cluster") return <Cluster />;
  if (session.value.state === "starting") return <Loading />;
  if (at.view === "consumers") return <Consumers at={at} />;
  if (at.view === "clients") return <Clients at={at} />;
  if (at.view === "messaging") return <Messaging at={at} />;
  if (at.view === "events") return <Events at={at} />;
  if (at.view === "keys" || at.view === "s3keys") return <Keys />; // the address in bookmarks
  if (!kind) return <Empty title="There is no such page" />;
  return at.name ? (
    <KindPage kind={kind} name={at.name} at={at} />
  ) : (
    <KindList kind={kind} at={at} />
  );
}

function focusFilter(event: KeyboardEvent): void {
  if (event.key !== "/" || (event.target as Element).closest("input, textarea, dialog")) return;
  event.preventDefault();
  document.querySelector<HTMLElement>("input[type=search]")?.focus();
}

export function App() {
  const at = useCell(route);
  const now = useCell(session);
  const isOffline = !useCell(isReachable) || (now.state === "open" && !now.connection);
  const isClustered = useCell(diagnosis) !== undefined;
  const main = useRef<HTMLElement>(null);
  const viewer = now.state === "open" && `as ${now.login?.name}`;

  useLayoutEffect(() => addEventListener("keydown", focusFilter), []);
  useLayoutEffect(() => {
    document.title = `${at.name ?? VIEWS.find(([view]) => view === at.view)?.[1] ?? "Console"} · Holdwater`;
    main.current?.focus();
    document.querySelector(".side [aria-current]")?.scrollIntoView({ inline: "center" });
    scrollTo(0, 0);
  }, [at.view, at.name]);

  return (
    <>
      <header class="side">
        <a class="brand" href="#/">
          <img src="console/icon.svg" alt="" />
          Holdwater
        </a>
        <nav aria-label="Views">
          {VIEWS.filter(([view]) => isClustered || view !== "cluster").map(([view, title]) => (
            <a href={href({ view })} aria-current={view === at.view ? "page" : undefined}>
              <Icon name={view} />
              {title}
            </a>
          ))}
        </nav>
        <div class="row spread">
          <SessionStatus />
          <ThemeButton />
        </div>
      </header>
      <main ref={main} tabIndex={-1} class={isOffline ? "stack offline" : "stack"}>
        {isOffline && (
          <p class="notice warn" role="alert">
            The connection to the server is lost. The console shows what it last saw and keeps
            trying. {isClustered && <a href={href({ view: "cluster" })}>Open another server</a>}
          </p>
        )}
        {now.state === "signed-out" && now.refused && (
          <p class="notice warn" role="alert">
            You are signed out, because the server refuses the login {now.refused}. It was revoked,
            has expired, or has another secret.
          </p>
        )}
        {at.view !== "overview" && at.view !== "cluster" && <HealthBanner />}
        <View key={JSON.stringify([at.view, at.name, viewer])} at={at} />
      </main>
      <div class="corner stack tight">
        <Transfers />
        <Toast />
      </div>
      <DialogHost />
    </>
  );
}
