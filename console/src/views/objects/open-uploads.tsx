// Multipart uploads that take space in a store, and are no objects yet.
import { count, plural, size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { s3Name } from "../../server/s3";
import { listUploads } from "../../server/uploads";
import { Card, Time } from "../../ui/parts";
import { Await, Empty } from "../../ui/states";
import { PagedTable } from "../../ui/table";
import type { TabProps } from "../kind";

const UPLOADS_MAX = 1000;

export function OpenUploads({ name: store }: TabProps) {
  const loaded = useLoad(() => listUploads(store, UPLOADS_MAX), [], { everyMs: 2000 });
  return (
    <Card title="Open multipart uploads">
      <p class="muted">
        Their parts count towards the store's size. The server removes an upload that is idle for{" "}
        <code>upload_timeout</code>. To end one now, run{" "}
        <code>
          aws s3api abort-multipart-upload --bucket {s3Name(store)} --key NAME --upload-id ID
        </code>
        .
      </p>
      <Await of={loaded}>
        {({ uploads, unreadable, hasMore }) => (
          <>
            {unreadable > 0 && (
              <p class="notice warn">{plural(unreadable, "record")} cannot be read.</p>
            )}
            {hasMore && <p class="notice">These are the oldest {count(UPLOADS_MAX)}.</p>}
            {uploads.length ? (
              <PagedTable
                label="Open uploads"
                rows={uploads}
                id={({ id }) => id}
                columns={[
                  [
                    "Name and id",
                    ({ name, id }) => (
                      <>
                        {name} <p class="mono muted">{id}</p>
                      </>
                    ),
                    "grow wrap",
                    ({ name }) => name,
                  ],
                  ["Parts", ({ parts }) => count(parts), "number wide"],
                  ["Size", (row) => size(row.size), "number", (row) => row.size],
                  ["Started", ({ started }) => <Time of={started} />, "wider muted"],
                ]}
              />
            ) : (
              !unreadable && <Empty title="No upload is open" />
            )}
          </>
        )}
      </Await>
    </Card>
  );
}
