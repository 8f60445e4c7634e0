// A link to one object. The browser signs it, and the S3 port checks the signer's rights at each use.
import { useState } from "preact/hooks";
import { useLoad } from "../../lib/load";
import { presign } from "../../lib/presign";
import { parseTime } from "../../lib/units";
import { page } from "../../server/monitoring";
import { canLoginSign, endpointOf, s3Name, type S3Port } from "../../server/s3";
import { session } from "../../server/session";
import { AmountField } from "../../ui/amount";
import { Dialog, type Fields } from "../../ui/dialog";
import { Field, Segments } from "../../ui/inputs";
import { Time } from "../../ui/parts";
import { UnsignedAccess } from "./s3-access";

const SECONDS_MAX = 7 * 86400;
const SIGNERS = ["My login", "Access key"] as const;
/** A port without logins takes any signature. */
const ANY_KEY = { id: "console", secret: "console" };

export function Share({ s3, store, name }: { s3: S3Port; store: string; name: string }) {
  const login = session.value.state === "open" ? session.value.login : undefined;
  const canSign = useLoad(async () => !!login?.accessKey && (await canLoginSign()), []).data;
  const loginKey = canSign ? login?.accessKey : undefined;
  const ownKey = loginKey ?? (s3.unsigned_access === "open" ? ANY_KEY : undefined);
  const [signer, setSigner] = useState<(typeof SIGNERS)[number]>("My login");
  const [link, setLink] = useState<{ url: string; expires: string }>();
  const key = signer === "My login" ? ownKey : undefined;

  async function submit({ life = "", address = "", id = "", secret = "" }: Fields) {
    setLink(undefined);
    const seconds = Math.floor(parseTime(life) / 1e9);
    if (seconds < 1 || seconds > SECONDS_MAX) throw new Error("A link lasts from 1s to 7d.");
    if (!/^https?:\/\/[^/?#]+\/?$/.test(address) || !URL.canParse(address))
      throw new Error("The address must be http:// or https:// and a host, without a path.");
    const now = new Date((await page("varz")).now); // the browser's clock may be wrong
    setLink({
      url: presign(
        new URL(address),
        `${s3Name(store)}/${name}`,
        key ?? { id, secret },
        now,
        seconds,
      ),
      expires: new Date(now.getTime() + 1000 * seconds).toISOString(),
    });
    return null;
  }

  if (canSign === undefined) return null;
  return (
    <Dialog title={`Share ${name}`} action="Create link" onSubmit={submit}>
      <p class="muted">
        Anyone with the link can download what is stored under this name, until the link expires or
        its signer loses access.
      </p>
      {s3.unsigned_access !== "refused" && <UnsignedAccess s3={s3} />}
      <AmountField label="Valid for" hint="Up to 7d" name="life" initial="1h" required />
      <Field label="S3 address" hint="As the recipient reaches it">
        <input name="address" defaultValue={endpointOf(s3)} required />
      </Field>
      {loginKey && (
        <Segments label="Sign with" options={SIGNERS} value={signer} onChange={setSigner} />
      )}
      {key && login && (
        <p class="muted">
          The link shows your user name, and lets its holder guess a weak password. Use an access
          key if yours is weak.
        </p>
      )}
      {!key && (
        <>
          <Field
            label="Access key id"
            hint="Of a key that may read this bucket. A user whose password is hashed cannot sign."
          >
            <input name="id" autocomplete="off" required />
          </Field>
          <Field label="Secret" hint="It signs in the browser and is not sent.">
            <input name="secret" type="password" autocomplete="off" required />
          </Field>
        </>
      )}
      {link && (
        <>
          <Field label="Link">
            <input readOnly value={link.url} onFocus={(event) => event.currentTarget.select()} />
          </Field>
          <p>
            It expires at <Time of={link.expires} />.{" "}
            <a href={link.url} target="_blank" rel="noreferrer">
              Try it
            </a>{" "}
            before you pass it on.
          </p>
        </>
      )}
    </Dialog>
  );
}
