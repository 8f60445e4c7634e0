// What the console uses of the NATS client; bundle.js puts this in place of the package's entry.
export {
  jwtAuthenticator,
  nkeyAuthenticator,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from "../node_modules/@nats-io/nats-core/lib/authenticator";
export { createInbox } from "../node_modules/@nats-io/nats-core/lib/core";
export {
  AuthorizationError,
  ConnectionError,
  PermissionViolationError,
  RequestError,
  TimeoutError,
} from "../node_modules/@nats-io/nats-core/lib/errors";
export { headers } from "../node_modules/@nats-io/nats-core/lib/headers";
export { nkeys } from "../node_modules/@nats-io/nats-core/lib/nkeys";
export { nuid } from "../node_modules/@nats-io/nats-core/lib/nuid";
export { wsconnect } from "../node_modules/@nats-io/nats-core/lib/ws_transport";
