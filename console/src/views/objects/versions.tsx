// The versions of an object in a bucket with S3 versioning.
import { size } from "../../lib/format";
import { useLoad } from "../../lib/load";
import { listVersions, restoreVersion, type StoredObject } from "../../server/objects";
import { ObjectAuthor } from "../../ui/author";
import { Dialog, show } from "../../ui/dialog";
import { Time } from "../../ui/parts";
import { Await } from "../../ui/states";
import { type Column, PagedTable } from "../../ui/table";

const idOf = ({ hw_s3 }: StoredObject) =>
  hw_s3?.version === hw_s3?.null_version ? "null" : String(hw_s3?.version);

const authorColumn = (since?: number): Column<StoredObject>[] =>
  since === undefined ? [] : [["Author", (row) => <ObjectAuthor of={row} since={since} />]];

function Restore({ version, current }: { version: StoredObject; current: StoredObject }) {
  async function submit() {
    await restoreVersion(version, current);
    return `Restored ${version.name}.`;
  }
  return (
    <Dialog title={`Restore ${version.name}?`} action="Restore" onSubmit={submit}>
      <p>
        A copy of version {idOf(version)} becomes the current one. While versioning is suspended, it
        replaces the version null.
      </p>
    </Dialog>
  );
}

export function Versions({
  store,
  name,
  version,
  auditedSince,
}: {
  store: string;
  name: string;
  version: string;
  auditedSince?: number;
}) {
  const loaded = useLoad(() => listVersions(store, name), [], { version });
  return (
    <>
      <h3>Versions</h3>
      <Await of={loaded}>
        {({ current, versions }) => (
          <PagedTable
            label="Versions"
            rows={versions}
            id={({ seq }) => seq}
            columns={[
              [
                "Written",
                (row) => (
                  <>
                    <Time of={row.mtime} /> <p class="mono muted">{idOf(row)}</p>
                  </>
                ),
                "grow",
              ],
              ...authorColumn(auditedSince),
              ["Size", (row) => (row.deleted ? "delete marker" : size(row.size)), "number"],
              [
                "Action",
                (row) =>
                  row === current
                    ? "current"
                    : current &&
                      !row.deleted && (
                        <button
                          aria-label={`Restore ${idOf(row)}`}
                          onClick={() => show(<Restore version={row} current={current} />)}
                        >
                          Restore
                        </button>
                      ),
              ],
            ]}
          />
        )}
      </Await>
    </>
  );
}
