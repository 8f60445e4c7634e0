// Small pieces of layout that all views use.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useRef } from "preact/hooks";
import { localTime } from "../lib/format";
import { hrefWith } from "../lib/route";

export type Tone = "good" | "warn" | "bad" | "plain";
type Titled = { title: string; actions?: ComponentChildren; children?: ComponentChildren };

export function Badge({ tone = "plain", children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

/** Text of the server, which puts commands between backticks. */
export function Prose({ text }: { text: string }) {
  // A name in single quotes may hold a backtick of its own.
  const parts = text.split(/`((?:'[^']*'|\\'|[^`'\\])*)`/);
  return <>{parts.map((part, i) => (i % 2 ? <code>{part}</code> : part))}</>;
}

export function Time({ of }: { of: string }) {
  return (
    <time dateTime={of} title={of}>
      {localTime(of)}
    </time>
  );
}

export function Heading({
  title,
  parent,
  actions,
  children,
}: Titled & { parent?: ComponentChildren }) {
  return (
    <header class="heading">
      <div>
        <h1>
          {parent && <span class="muted">{parent} / </span>}
          {title}
        </h1>
        <p class="muted">{children}</p>
      </div>
      <div class="row">{actions}</div>
    </header>
  );
}

export function Card({ title, actions, children }: Titled) {
  return (
    <section class="card padded" aria-label={title}>
      <header class="row spread">
        <h2>{title}</h2>
        {actions && <div class="row">{actions}</div>}
      </header>
      {children}
    </section>
  );
}

/** The chosen item beside its list. On a narrow screen it replaces the list. */
export function Detail(props: Titled) {
  const back = useRef<HTMLAnchorElement>(null);
  useLayoutEffect(() => back.current?.focus(), []); // no effect where the link is hidden
  return (
    <div class="detail">
      <a class="back" ref={back} href={hrefWith({ item: "" })}>
        ← Back to the list
      </a>
      <Card {...props} />
    </div>
  );
}

/** Leaves out facts without a value. */
export function Facts({ of }: { of: [name: string, value: ComponentChildren][] }) {
  const known = of.filter(([, value]) => value !== undefined && value !== null && value !== false);
  return (
    <dl>
      {known.map(([name, value]) => (
        <>
          <dt>{name}</dt>
          <dd>{value}</dd>
        </>
      ))}
    </dl>
  );
}

export function Meter({ label, share }: { label: string; share: number }) {
  const percent = Math.min(100, Math.round(100 * share));
  return (
    <span
      class={percent >= 90 ? "meter full" : "meter"}
      role="meter"
      aria-label={label}
      aria-valuenow={percent}
    >
      <span style={{ width: `${percent}%` }} />
    </span>
  );
}
