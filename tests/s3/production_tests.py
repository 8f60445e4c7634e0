"""Makes a Debian package of the binary, and has production.py and one_to_three.py follow the manual with it."""

from lib.s3.manual import run_with_package
from run import test


@test(servers=(3,))
def the_production_page_leads_from_the_package_to_a_restored_cluster(context):
    run_with_package(context, "production.py")


@test(servers=(3,))
def the_packages_single_server_grows_to_three_with_its_data(context):
    run_with_package(context, "one_to_three.py")
