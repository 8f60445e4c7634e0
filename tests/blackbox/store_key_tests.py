"""The file with a store's key, after it has been through a note or an editor."""

from lib.blackbox.init import Folder
from lib.server import Server
from run import test

OF_INIT = "0123456789abcdef" * 4


def saved_forms(key):
    texts = key, f"{key}\r\n", f"\ufeff{key}\n", f"\n{key}\n \t\n"
    return [*(text.encode() for text in texts), f"{key}\r\n".encode("utf-16")]


def check(context, key, forms):
    with Folder(context) as folder, Server(context.binary, jetstream=f'key: "{key}"\n') as server:
        server.stop()
        for at, form in enumerate(forms):
            (folder.path / "key").write_bytes(form)
            said = folder.run(context.binary, "check-store", f"{server.dir}/store", "--key-file", "key")
            assert ("with a blank" in said) == (key != key.strip()), (form, said)
            folder.init("--hosts", "a.example", "--store-key", "key", out=f"out{at}")
            assert (folder.path / f"out{at}/operator/store-key").read_text() == f"{key}\n", form


@test()
def a_store_key_of_init_is_read_from_among_marks_and_blanks(context):
    padded = f"{OF_INIT} \n", f"\t{OF_INIT}", f"{OF_INIT}\u00a0\n"
    check(context, OF_INIT, [*saved_forms(OF_INIT), *(text.encode() for text in padded)])


@test()
def another_store_key_keeps_its_blanks_and_a_warning_names_them(context):
    check(context, "two words", saved_forms("two words"))
    check(context, "padded ", [b"padded \n"])
