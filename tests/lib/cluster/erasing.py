"""Backups and restores of a store whose messages are erased."""

import shutil
import subprocess


def tool(context, *words):
    done = subprocess.run([context.binary, *words], capture_output=True, check=False)
    assert done.returncode == 0, done


def back_up(context, member):
    tool(context, "backup", f"{member.dir}/store", f"{member.dir}/backup")
    tool(context, "check-store", f"{member.dir}/backup")


def restore(context, member):
    member.kill()
    shutil.rmtree(f"{member.dir}/store")
    tool(context, "restore", f"{member.dir}/backup", f"{member.dir}/store")
    tool(context, "check-store", f"{member.dir}/store")
