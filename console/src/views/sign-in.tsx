// The login form: the same kinds of login that any client has.
import {
  AuthorizationError,
  ConnectionError,
  jwtAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "@nats-io/nats-core";
import { useState } from "preact/hooks";
import { utf8 } from "../lib/bytes";
import { type Login, signIn } from "../server/session";
import { Dialog, type Fields } from "../ui/dialog";
import { Field, Segments } from "../ui/inputs";

const METHODS = ["Password", "Token", "Key file"] as const;

/** The client's own reader of .creds files fails on Windows line ends. */
async function keyLogin(file?: File): Promise<Login> {
  const text = (await file?.text()) ?? "";
  const seed = /\bSU[A-Z2-7]{56}\b/.exec(text)?.[0];
  if (!file || !seed)
    throw new Error("This file has no user's seed. Choose a .creds or .nk file in UTF-8.");
  const jwt = /\beyJ[\w.=-]+/.exec(text)?.[0];
  const authenticator = jwt ? jwtAuthenticator(jwt, utf8(seed)) : nkeyAuthenticator(utf8(seed));
  return { name: file.name, authenticator };
}

export function SignIn({ url }: { url: string }) {
  const [method, setMethod] = useState<(typeof METHODS)[number]>("Password");
  const [file, setFile] = useState<File>();

  async function submit({ user, secret = "", inbox }: Fields) {
    const login =
      method === "Key file"
        ? await keyLogin(file)
        : user
          ? { name: user, authenticator: usernamePasswordAuthenticator(user, secret) }
          : { name: "Token", authenticator: tokenAuthenticator(secret) };
    const accessKey = secret ? { id: login.name, secret } : undefined;
    try {
      await signIn(url, { ...login, accessKey, inboxPrefix: inbox?.trim() || undefined });
    } catch (error) {
      if (error instanceof ConnectionError)
        throw new Error(
          `The console could not connect to ${url}. Check the certificate and allowed_origins of that port, and any proxy before it.`,
        );
      throw error instanceof AuthorizationError
        ? new Error("The server refused this login.")
        : error;
    }
    return "Signed in.";
  }

  return (
    <Dialog title="Sign in" action="Sign in" onSubmit={submit}>
      <p class="muted">
        Use a client's login. The console gets its rights and forgets it with this page.
      </p>
      {url.startsWith("ws:") && !isSecureContext && (
        <p class="notice warn">This connection is not encrypted.</p>
      )}
      <Segments label="Method" options={METHODS} value={method} onChange={setMethod} />
      {method === "Password" && (
        <Field label="User" hint="Or the id of a key, with its secret as the password">
          <input name="user" autocomplete="username" required autofocus />
        </Field>
      )}
      {method === "Key file" ? (
        <Field
          key="file"
          label="Credentials or seed"
          hint="The seed signs in the browser and is not sent."
        >
          <input
            type="file"
            required
            onChange={(event) => setFile(event.currentTarget.files?.[0])}
          />
        </Field>
      ) : (
        <Field label={method}>
          <input name="secret" type="password" autocomplete="current-password" />
        </Field>
      )}
      <details>
        <summary>More</summary>
        <Field label="Inbox prefix" hint="For a login that may not subscribe to _INBOX.>">
          <input name="inbox" placeholder="_INBOX" />
        </Field>
      </details>
    </Dialog>
  );
}
