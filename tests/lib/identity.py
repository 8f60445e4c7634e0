"""Keys and tokens as `nk` and `nsc` make them: for a test, never kept."""
import base64
import binascii
import json
import os
import time

KINDS = {"O": 14 << 3, "A": 0, "U": 20 << 3, "N": 13 << 3, "X": 23 << 3}


def text_of(*parts):
    raw = b"".join(parts)
    return base64.b32encode(raw + binascii.crc_hqx(raw, 0).to_bytes(2, "little")).decode().rstrip("=")


def b64(data):
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Key:
    """kind: O, A, U or X (for sealed boxes)."""

    def __init__(self, kind, secret=None):
        from nacl.public import PrivateKey
        from nacl.signing import SigningKey
        self.kind, secret = kind, secret or os.urandom(32)
        self.pair = PrivateKey(secret) if kind == "X" else SigningKey(secret)
        public = self.pair.public_key if kind == "X" else self.pair.verify_key
        self.public = text_of(bytes([KINDS[kind]]), bytes(public))
        self.seed = text_of(bytes([(18 << 3) | (KINDS[kind] >> 5), (KINDS[kind] & 31) << 3]), secret)

    def sign(self, text):
        return b64(self.pair.sign(text.encode()).signature)

    def token(self, subject, kind, name="", claims=None, **top):
        """A JWT that this key issues about subject; claims: its "nats" part."""
        body = {"iat": int(time.time()), "iss": self.public, "name": name, "sub": getattr(subject, "public", subject), **top}
        body["jti"] = b64(os.urandom(16))
        body["nats"] = {**(claims or {}), "type": kind, "version": 2}
        text = b64(json.dumps({"typ": "JWT", "alg": "ed25519-nkey"}).encode()) + "." + b64(json.dumps(body).encode())
        return text + "." + self.sign(text)

    def operator(self, **claims):
        return self.token(self, "operator", "op", claims)

    def account(self, account, name="acc", top=None, **claims):
        limits = {"subs": -1, "data": -1, "payload": -1, "imports": -1, "exports": -1, "wildcards": True, "conn": -1, "leaf": -1, **claims.pop("limits", {})}
        return self.token(account, "account", name, {"limits": limits, **claims}, **(top or {}))

    def user(self, user, name="usr", top=None, **claims):
        return self.token(user, "user", name, {"subs": -1, "data": -1, "payload": -1, **claims}, **(top or {}))


def creds(token, key):
    """A credentials file."""
    return (f"-----BEGIN NATS USER JWT-----\n{token}\n------END NATS USER JWT------\n\n"
            f"************************* IMPORTANT *************************\nNKEY Seed printed below can be used to sign and prove identity.\n\n"
            f"-----BEGIN USER NKEY SEED-----\n{key.seed}\n------END USER NKEY SEED------\n\n"
            f"*************************************************************\n")


def enter(port, key=None, token=None, **options):
    """A Wire whose CONNECT shows a key, a token or both."""
    from lib.wire import Wire
    wire = Wire(port, None)
    connect = {"verbose": False, "pedantic": False, "headers": True, "no_responders": True, "protocol": 1, "lang": "test", "version": "1", "name": "test"}
    if key and "nonce" in wire.info:
        connect["sig"] = key.sign(wire.info["nonce"])
    connect.update({"jwt": token} if token else {"nkey": key.public} if key else {})
    connect.update(options)
    wire.options = connect
    wire.send(f"CONNECT {json.dumps(connect)}\r\n")
    return wire


def body(token):
    """The claims of a token."""
    part = token.split(".")[1]
    return json.loads(base64.urlsafe_b64decode(part + "=" * (-len(part) % 4)))


def seal(data, sender, receiver):
    from nacl.public import Box, PublicKey
    return b"xkv1" + Box(sender.pair, PublicKey(raw_of(receiver))).encrypt(data)


def unseal(data, sender, receiver):
    from nacl.public import Box, PublicKey
    assert data[:4] == b"xkv1", data[:4]
    return Box(receiver.pair, PublicKey(raw_of(sender))).decrypt(data[4:])


def raw_of(public):
    return base64.b32decode(public + "=" * (-len(public) % 8))[1:33]


def answer(request, issuer, user=None, token=None, **nats):
    """What a callout service says to a request. token: of its user; user: arguments to make one."""
    asked = request["nats"]
    if user is not None:
        token = issuer.user(asked["user_nkey"], user.pop("name", "made"), **user)
    return issuer.token(asked["user_nkey"], "authorization_response", "", {"jwt": token, **nats} if token else nats, aud=asked["server_id"]["id"])
