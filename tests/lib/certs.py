"""Certificates for one test run, made by the openssl command in a folder of their own."""
import os, subprocess

HERE = "DNS:localhost,IP:127.0.0.1,IP:::1"


class Certs:
    """An authority, and what it signs: file names by name and ending, certs["server.pem"]."""

    def __init__(self, folder, authority="ca"):
        self.folder, self.authority = folder, authority
        os.makedirs(folder, exist_ok=True)
        self.make_key(authority)
        self.run("req", "-x509", "-new", "-key", self[f"{authority}.key"], "-subj", f"/O=Test/CN={authority}", "-days", "365", "-addext", "keyUsage = critical, keyCertSign, cRLSign", "-out", self[f"{authority}.pem"])

    def __getitem__(self, name):
        return os.path.join(self.folder, name)

    def run(self, *words, **more):
        done = subprocess.run(["openssl", *words], capture_output=True, text=True, **more)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def make_key(self, name, kind="ec"):
        how = ["-algorithm", "EC", "-pkeyopt", "ec_paramgen_curve:P-256"] if kind == "ec" else ["-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"]
        self.run("genpkey", *how, "-out", self[f"{name}.key"])

    def make(self, name, subject=None, names=HERE, kind="ec", days=90, begins=None, ends=None, by=None, is_authority=False, more=""):
        """NAME.pem and NAME.key. names: subjectAltName; begins, ends: YYYYMMDDHHMMSSZ instead of days."""
        by = by or self.authority
        self.make_key(name, kind)
        self.run("req", "-new", "-key", self[f"{name}.key"], "-subj", subject or f"/O=Test/CN={name}", "-multivalue-rdn", "-out", self[f"{name}.csr"])
        with open(self[f"{name}.cnf"], "w") as file:
            file.write(f"""[ca]
default_ca = own
[own]
new_certs_dir = {self.folder}
database = {self[by + '.index']}
rand_serial = yes
default_md = sha256
policy = any
unique_subject = no
email_in_dn = yes
[any]
[ext]
basicConstraints = CA:{'true' if is_authority else 'false'}
{'subjectAltName = ' + names if names and not is_authority else ''}
{more}
""")
        open(self[f"{by}.index"], "a").close()
        term = ["-startdate", begins or "20200101000000Z", "-enddate", ends] if ends else ["-days", str(days)]
        self.run("ca", "-batch", "-notext", "-preserveDN", "-config", self[f"{name}.cnf"], "-extensions", "ext", "-cert", self[f"{by}.pem"], "-keyfile", self[f"{by}.key"], "-in", self[f"{name}.csr"], "-out", self[f"{name}.pem"], *term)
        return self

    def read(self, name):
        with open(self[name]) as file:
            return file.read()

    def write(self, name, data):
        with open(self[name], "wb" if isinstance(data, bytes) else "w") as file:
            file.write(data)
        return self[name]

    def block(self, name="server", more=""):
        """What stands in tls { }."""
        return f'cert_file: "{self[name + ".pem"]}", key_file: "{self[name + ".key"]}", ca_file: "{self[self.authority + ".pem"]}", {more}'
