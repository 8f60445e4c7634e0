# Deletes the pods of the arguments, each given as NAME/UID. A pod that has been replaced meanwhile has another UID, and stays.
set -eu
for pod; do
    status=$(printf '{"preconditions": {"uid": "%s"}}' "${pod#*/}" | ask_api DELETE "pods/${pod%/*}")
    case $status in
    200 | 202 | 404 | 409) ;;
    *)
        echo "Kubernetes has refused to delete the pod ${pod%/*}, with status $status." >&2
        exit 1
        ;;
    esac
done
