// One modal form at a time. It lives outside the views, so that a refresh leaves it as it is.
import type { ComponentChildren, VNode } from "preact";
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { Cell, useCell } from "../lib/cell";
import { reloadAll } from "../lib/load";
import { route } from "../lib/route";
import { Failure } from "./states";
import { toast } from "./toast";

const shown = new Cell<VNode | null>(null);

export function show(dialog: VNode): void {
  shown.set(<div key={Symbol()}>{dialog}</div>);
}

export function DialogHost() {
  return useCell(shown);
}

export type Fields = Partial<Record<string, string>>;

interface Props {
  title: string;
  action: string;
  isDangerous?: boolean;
  /** Returns what the user is told, or null when the dialog stays. */
  onSubmit: (fields: Fields) => Promise<string | null>;
  children: ComponentChildren;
}

/** Its second click would answer a question that the first one raised, such as a lost race. */
function ignoreDoubleClick(event: MouseEvent): void {
  if (event.detail > 1) event.preventDefault();
}

export function Dialog({ title, action, isDangerous, onSubmit, children }: Props) {
  const dialog = useRef<HTMLDialogElement>(null);
  const [{ isBusy, error }, setState] = useState<{ isBusy?: boolean; error?: unknown }>({});
  const [isAsking, setAsking] = useState(false);
  const hasDraft = useRef(false);
  const { view, name } = useCell(route);
  const opened = useRef({ view, name, hash: location.hash }).current;
  const isElsewhere = view !== opened.view || name !== opened.name;
  const close = () => dialog.current?.close();
  useLayoutEffect(() => dialog.current?.showModal(), []);
  // The browser's Back and Forward work behind a modal dialog.
  useLayoutEffect(() => {
    if (isElsewhere && !isBusy && dialog.current?.open) leave();
  }, [isElsewhere]);

  function leave(event?: Event) {
    event?.preventDefault();
    if (!hasDraft.current) return close();
    setAsking(true);
    if (isElsewhere) location.hash = opened.hash;
  }

  async function submit(event: SubmitEvent) {
    event.preventDefault();
    if (isBusy) return;
    const fields = Object.fromEntries(new FormData(event.target as HTMLFormElement)) as Fields;
    setAsking(false);
    setState({ isBusy: true });
    try {
      const done = await onSubmit(fields);
      setState({});
      if (done !== null) close();
      if (done) toast(done);
    } catch (error) {
      setState({ error });
    }
    reloadAll();
  }

  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={() => dialog.current && shown.set(null)}
      onCancel={(event) => event.target === dialog.current && leave(event)} // a file picker has it too
      onKeyDown={(event) => event.key === "Escape" && leave(event)} // a second cancel cannot be stopped
    >
      <form
        class="stack"
        spellcheck={false}
        autocapitalize="off"
        onSubmit={submit}
        onInput={() => {
          hasDraft.current = true;
          setAsking(false);
        }}
        onKeyDown={(event) =>
          event.key === "Enter" &&
          (event.ctrlKey || event.metaKey) &&
          event.currentTarget.requestSubmit()
        }
      >
        <h2>{title}</h2>
        {children}
        <Failure error={error} />
        <div class="row end">
          {isAsking && <b role="alert">Discard what you typed?</b>}
          {isAsking && (
            <button type="button" onClick={() => setAsking(false)}>
              Keep editing
            </button>
          )}
          <button type="button" class={isAsking ? "danger" : ""} onClick={close}>
            {isAsking ? "Discard" : "Cancel"}
          </button>
          <button
            class={isDangerous ? "primary danger" : "primary"}
            aria-disabled={isBusy}
            onClick={ignoreDoubleClick}
          >
            {action}
          </button>
        </div>
      </form>
    </dialog>
  );
}
