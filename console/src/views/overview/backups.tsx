// The last backup of each server.
import { useCell } from "../../lib/cell";
import { duration } from "../../lib/format";
import { type Backup, diagnosis } from "../../server/cluster";
import type { Sample } from "../../server/samples";
import { Badge, Card } from "../../ui/parts";
import { Table } from "../../ui/table";

function stateOf(backup?: Backup) {
  if (!backup) return <Badge>unknown</Badge>;
  if (!backup.target) return <Badge>not configured</Badge>;
  if (backup.last_error) return <Badge tone="bad">failed</Badge>;
  if (backup.overdue) return <Badge tone="bad">overdue</Badge>;
  if (!backup.scheduled) return <Badge>no schedule</Badge>;
  if (backup.last_success) return <Badge tone="good">ok</Badge>;
  return <Badge>{backup.running ? "running" : "waiting"}</Badge>;
}

export function Backups({ name, sample }: { name: string; sample: Sample }) {
  const servers = useCell(diagnosis)?.servers;
  if (!sample.backup) return null;
  const rows: { name: string; backup?: Backup }[] = servers?.length
    ? servers
    : [{ name, backup: sample.backup }];
  const age = (time?: string) =>
    time ? `${duration(Math.max(sample.ms - Date.parse(time), 1000) * 1e6)} ago` : "never";
  return (
    <Card title="Backups">
      {!sample.backup.target && !rows.some(({ backup }) => backup?.target) ? (
        <p>
          No backups are configured. Add a <code>backup</code> block to the configuration and
          reload.
        </p>
      ) : (
        <Table
          label="Backups"
          rows={rows}
          id={({ name }) => name}
          columns={[
            [
              "Server",
              ({ name, backup }) => (
                <>
                  <b>{name}</b>
                  <p class="muted">{backup?.last_error ?? backup?.target}</p>
                </>
              ),
              "grow wrap",
            ],
            ["State", ({ backup }) => stateOf(backup)],
            ["Last backup", ({ backup }) => (backup ? age(backup.last_success) : "–")],
            ["Every", ({ backup }) => (backup?.every ? duration(backup.every) : "–"), "wide"],
          ]}
        />
      )}
    </Card>
  );
}
