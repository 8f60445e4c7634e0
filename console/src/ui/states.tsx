// What stands in the place of data: loading, failed, empty.
import type { ComponentChildren } from "preact";
import { errorText } from "../lib/format";
import type { Loaded } from "../lib/load";
import { Icon, type IconName } from "./icon";

export function Failure({ error }: { error: unknown }) {
  return error ? (
    <p class="notice bad failure" role="alert">
      {errorText(error)}
    </p>
  ) : null;
}

export function Loading() {
  return (
    <p class="empty loading" role="status">
      Loading…
    </p>
  );
}

export function Await<T>({
  of,
  children,
}: {
  of: Loaded<T>;
  children: (data: T) => ComponentChildren;
}) {
  return (
    <>
      <Failure error={of.error} />
      {of.data !== undefined ? children(of.data) : !of.error && <Loading />}
    </>
  );
}

export function Empty({
  icon,
  title,
  children,
}: {
  icon?: IconName;
  title: string;
  children?: ComponentChildren;
}) {
  return (
    <div class="empty">
      {icon && <Icon name={icon} />}
      <strong>{title}</strong>
      {children}
    </div>
  );
}
