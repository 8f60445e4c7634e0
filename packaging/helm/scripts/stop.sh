# Stops the server once the servers with lower numbers are well. A rollout looks only at the pods with higher
# numbers, and asks no disruption budget. Since no two servers wait for each other, all can be deleted at once.
# The arguments are the monitoring port's scheme, the pods' domain, and the Service of the ready pods.
scheme=$1 domain=$2 ready_pods=$3

earlier_servers_are_well() {
    for number in $(seq 0 $((${POD_NAME##*-} - 1))); do
        server=${POD_NAME%-*}-$number
        holdwater healthcheck "$scheme://$server.$domain:8222/healthz" >/dev/null || ! is_member "$server" || return 1
    done
}

# A server that has been removed from the cluster does not come back. Exit code 2 means that the state is unknown.
is_member() {
    screen=$(holdwater status -c "$HOLDWATER_CONFIG")
    [ $? = 2 ] || printf '%s\n' "$screen" | grep -q "^$1 "
}

# No pod is ready after an uninstall or with 0 replicas, and a server whose disk has failed helps no majority.
is_worth_keeping() {
    getent hosts "$ready_pods" >/dev/null && holdwater healthcheck "$scheme://127.0.0.1:8222/healthz?js-enabled-only=true" >/dev/null
}

while ! earlier_servers_are_well && is_worth_keeping; do
    echo "This server stops when $server is ready, so that the cluster keeps its majority." >/proc/1/fd/2
    sleep 10
done
exec holdwater --signal ldm=1
