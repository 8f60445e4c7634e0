# Runs before each server, and makes the Secret at the first installation. A rendered Secret would get a new
# encryption key from each tool that renders the chart again.
set -eu
[ -z "${STORE_KEY-}" ] || exit 0
if [ -e "$DATA/jetstream" ]; then
    echo "The volume has data, but its encryption key is missing. Create the Secret $SECRET from your copy." >&2
    exit 1
fi
# Any other empty volume may be that of a server which joins a cluster with data.
[ "${POD_NAME##*-}" = 0 ] || exit 0

values=
for name in APP_PASSWORD SYS_PASSWORD ROUTE_PASSWORD MONITOR_TOKEN STORE_KEY; do
    random=$(od -An -v -tx1 -N32 /dev/urandom)
    values="$values${values:+, }\"$name\": \"$(printf %s $random)\""
done
# Argo CD would prune a Secret that has the label app.kubernetes.io/instance.
status=$(printf '{"metadata": {"name": "%s"}, "stringData": {%s}}' "$SECRET" "$values" | ask_api POST secrets)
case $status in
201) echo "Made the Secret $SECRET. Keep a copy of it elsewhere." ;;
409) echo "The Secret $SECRET exists, and stays as it is." ;;
*)
    echo "Kubernetes has refused to create the Secret $SECRET, with status $status. Create it, or set existingSecret." >&2
    exit 1
    ;;
esac
