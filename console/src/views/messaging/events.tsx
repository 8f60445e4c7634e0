// The servers' advisories as they happen.
import { lossyText } from "../../lib/bytes";
import { amend, type Route } from "../../lib/route";
import { isOpen } from "../../server/streams";
import { Segments } from "../../ui/inputs";
import { Heading } from "../../ui/parts";
import { ReadOnlyNotice } from "../access";
import { Feed, type Received } from "./feed";

const SUBJECTS = new Map([
  ["JetStream", ["$JS.EVENT.ADVISORY.*.>"]],
  ["API calls", ["$JS.EVENT.ADVISORY.API"]],
  [
    "System",
    [
      "$SYS.ACCOUNT.*.CONNECT",
      "$SYS.ACCOUNT.*.DISCONNECT",
      "$SYS.SERVER.*.CLIENT.AUTH.ERR",
      "$SYS.SERVER.*.LAMEDUCK",
      "$SYS.SERVER.*.SHUTDOWN",
    ],
  ],
]);

/** "consumer max deliveries", "disconnect". */
function titleOf({ subject }: Received): string {
  const words = subject.split(".").slice(3, subject.startsWith("$JS") ? 5 : undefined);
  return words.join(" ").replaceAll("_", " ").toLowerCase();
}

/** Clients can publish anything to these subjects. */
function summaryOf({ data }: Received): string {
  try {
    const { stream, consumer, stream_seq, leader, subject, client, reason, server, name } =
      JSON.parse(lossyText(data));
    return [
      stream,
      consumer,
      stream_seq && `message ${stream_seq}`,
      leader,
      subject,
      client?.name ?? client?.host,
      reason,
      server?.name ?? name,
    ]
      .filter((part) => part && typeof part === "string")
      .join(" · ");
  } catch {
    return "";
  }
}

export function Events({ at: { tab = "", item } }: { at: Route }) {
  const source = SUBJECTS.has(tab) ? tab : "JetStream";
  return (
    <>
      <Heading
        title="Events"
        actions={
          isOpen() && (
            <Segments
              label="Events of"
              options={[...SUBJECTS.keys()]}
              value={source}
              onChange={(tab) => amend({ tab })}
            />
          )
        }
      >
        {source === "System"
          ? "Only a user of the system account receives these"
          : "What happens in your account while this view is open"}
      </Heading>
      {isOpen() ? (
        <Feed
          key={source}
          subjects={SUBJECTS.get(source)!}
          noun="event"
          item={item}
          columns={[
            ["Event", titleOf, "grow wrap"],
            ["About", summaryOf, "grow wrap"],
          ]}
        />
      ) : (
        <ReadOnlyNotice />
      )}
    </>
  );
}
