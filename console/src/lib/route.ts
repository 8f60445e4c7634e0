// What the page shows is in the URL's fragment, so that links and the back button work.
import { Cell } from "./cell";

type Parameter =
  "name" | "account" | "tab" | "item" | "folder" | "filter" | "at" | "before" | "from";
export type Route = { view: string } & Partial<Record<Parameter, string>>;

function current(): Route {
  const [, view, query] = /^#\/(\w*)\??(.*)$/.exec(location.hash) ?? [];
  return { ...Object.fromEntries(new URLSearchParams(query)), view: view || "overview" };
}

export const route = new Cell(current());
addEventListener("hashchange", () => route.set(current()));

export function href({ view, ...parameters }: Route): string {
  const query = String(
    new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)),
  );
  return `#/${view}${query && "?"}${query}`;
}

/** The current route with changes; "" removes a parameter. */
export function hrefWith(changes: Partial<Route>): string {
  return href({ ...route.value, ...changes });
}

export function go(target: string): void {
  location.hash = target;
}

/** Changes the route without an entry in the browser's history. */
export function amend(changes: Partial<Route>): void {
  location.replace(hrefWith(changes));
}
