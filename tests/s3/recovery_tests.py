"""Has recovery.py follow the manual with the Debian package."""

from lib.s3.manual import run_with_package
from run import test


@test(servers=(3,))
def the_recovery_page_replaces_disks_and_hosts(context):
    run_with_package(context, "recovery.py")
