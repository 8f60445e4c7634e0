# in_image.sh BUNDLE USER PROBE...: shipped.py runs this in an empty network, to start and use the image.
set -euxo pipefail
bundle=$1 user=$2 probe=("${@:3}")
crun() { command crun --root "$bundle/state" --cgroup-manager=disabled "$@"; }
inside() { crun exec --user "$user" server "$@"; }
http() { curl -fsS --noproxy '*' "$@"; }

start() {
    crun run --bundle "$bundle" server &
    for _ in {1..240}; do
        inside "${probe[@]}" && return
        kill -0 $!
        sleep 1
    done
    false
}

stop() {
    crun kill server TERM
    wait $!
}

ip link set lo up
start
[ "$(inside stat -c %u /proc/1 /data/jetstream | uniq)" = 10001 ]
http -X PUT -d cat http://127.0.0.1:9000/photos/a
http 'http://127.0.0.1:8222/healthz?account=$G&stream=KV_config'
http -o /dev/null http://127.0.0.1:8222/console/main.js
inside nats-server --version
inside holdwater status --help >/dev/null # holdwater-client finds its libraries
inside holdwater check-store /data
stop
start
[ "$(http http://127.0.0.1:9000/photos/a)" = cat ]
stop
