// Uploads and downloads with their progress. They run one at a time and go on in other views.
import { Cell, useCell } from "../../lib/cell";
import { size } from "../../lib/format";
import type { Transfer } from "../../server/objects";
import { Failure } from "../../ui/states";
import { toast } from "../../ui/toast";

interface Job {
  title: string;
  bytes: number;
  doneBytes: number;
  abort: AbortController;
  retry: () => void;
  error?: unknown;
}

const jobs = new Cell<Job[]>([]);
let queue = Promise.resolve();

addEventListener("beforeunload", (event) => {
  if (jobs.value.some(({ error }) => !error)) event.preventDefault();
});

function remove(job: Job): void {
  job.abort.abort();
  jobs.set(jobs.value.filter((other) => other !== job));
}

function update(job: Job, change: Partial<Job>): void {
  Object.assign(job, change);
  jobs.set([...jobs.value]);
}

export function queueTransfer(
  verb: "Upload" | "Download",
  name: string,
  bytes: number,
  run: (transfer: Transfer) => Promise<void>,
): void {
  const job: Job = {
    title: `${verb} of ${name}`,
    bytes,
    doneBytes: 0,
    abort: new AbortController(),
    retry() {
      remove(job);
      queueTransfer(verb, name, bytes, run);
    },
  };
  jobs.set([...jobs.value, job]);
  queue = queue.then(async () => {
    try {
      job.abort.signal.throwIfAborted();
      await run({
        signal: job.abort.signal,
        onProgress: (doneBytes) => update(job, { doneBytes }),
      });
      remove(job);
      toast(`${verb}ed ${name}.`);
    } catch (error) {
      update(job, { error });
    }
  });
}

export function Transfers() {
  return useCell(jobs).map((job) => (
    <div class="card padded" key={job}>
      <b>{job.title}</b>
      {job.error ? (
        <Failure error={job.error} />
      ) : (
        <progress aria-label={job.title} value={job.doneBytes} max={job.bytes || 1} />
      )}
      <p class="row spread muted">
        {size(job.doneBytes)} of {size(job.bytes)}
        {!!job.error && <button onClick={job.retry}>Retry</button>}
        <button onClick={() => remove(job)}>{job.error ? "Dismiss" : "Cancel"}</button>
      </p>
    </div>
  ));
}
