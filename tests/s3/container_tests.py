"""The image's settings, the Compose files and the Helm values of release 0.5.0: containers.py runs them."""

import subprocess
import sys
from pathlib import Path

from run import Skip, test

NO_NAMESPACES = 77


def deploy(context, scenario):
    words = [sys.executable, Path(__file__).with_name("containers.py"), context.binary, scenario]
    # The scenario's servers end with it, and each of its waits is limited.
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if done.returncode == NO_NAMESPACES:
        raise Skip(done.stdout)
    assert done.returncode == 0, done.stdout


@test(servers=(1,))
def the_trial_line_of_the_image_serves_keys_objects_and_the_console(context):
    deploy(context, "trial")


@test()
def the_compose_file_has_logins_s3_and_backups(context):
    deploy(context, "single" if context.servers == 1 else "cluster")


@test(servers=(1,))
def the_aws_variables_of_the_shell_do_not_redirect_the_backups_of_compose(context):
    deploy(context, "offsite")


@test(servers=(3,))
def the_helm_values_have_logins_s3_and_backups_to_s3(context):
    deploy(context, "helm")
