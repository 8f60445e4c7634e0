usage() {
    cat <<'END'
Usage: sh deploy.sh [OPTION...] [HOST...]

Copies each host's folder to it and reloads its server. It restarts the servers that need new ports
or folders, one at a time, and starts those that are new or down. Then it waits for the cluster,
unless you have named hosts. It stops at the first failure, and you can run it again.

  --package FILE  Install this Debian package on each new host first
  --restart       Also restart the running servers, one at a time
  --upgrade FILE  Copy no files, but install this package on one host at a time. It may be an
                  earlier release, as long as the cluster is pinned to that release's level
  --restore       Stop the servers, move their data aside, and restore their backups. It takes
                  --at TIME and --history ID of `holdwater restore`, and starts no server
  --wait MINUTES  How long each wait for `holdwater status` may last (10)

A holdwater.conf that init has not written is kept on its host as holdwater.conf.before-init.
It needs `ssh HOST` and passwordless sudo there. Put users and ports into ~/.ssh/config.
Exit code: 0 done; 1 stopped at a failure; 2 wrong arguments.
END
}

# ---- on a host ----

# Root runs this text there, with the name of a function and its arguments.
remote=$(
    cat <<'END'
etc=/etc/holdwater
# This file outlasts a run that stops between the copy and the restart.
marker=$etc/restart-needed

has_file() { [ -e "$etc/$1" ] && [ "$(sha256sum <"$etc/$1")" = "$2" ]; }

has_store_key() {
    line=$(grep -s '^  key: ' $etc/holdwater.conf) && [ "$(printf '%s\n' "$line" | sha256sum)" = "$1" ]
}

is_of_init() { grep -qs '^# Written by .holdwater init' $etc/holdwater.conf; }

# The arguments are checksums. A member has one of the three, also while the others are replaced.
tell_state() {
    if has_file ca.pem "$1" || has_file server.key "$2" || has_store_key "$3"; then
        if ! command -v holdwater >/dev/null; then echo bare
        elif systemctl is-active --quiet holdwater; then echo running
        else echo stopped
        fi
    elif is_of_init; then echo foreign
    elif command -v holdwater >/dev/null; then echo new
    else echo bare
    fi
}

tell_marker() { [ ! -e $marker ] || echo "marked $(cat $marker)"; }

# The arguments are the drop-in's name, the folder, and the drop-in's text.
allow_folder() {
    file=/etc/systemd/system/holdwater.service.d/$1.conf
    if [ -n "$3" ] && ! grep -qsxF "$(printf '%s\n' "$3" | grep ^ReadWritePaths)" "$file"; then
        install -d -o holdwater -g holdwater -m 750 "$2"
        touch $marker
        printf '%s\n' "$3" | install -D -m 644 /dev/stdin "$file"
        systemctl daemon-reload
    fi
}

# The archive is on the standard input. An archive that was cut off changes nothing.
receive() {
    work=$(mktemp -d)
    trap 'rm -rf "$work"' EXIT
    cat >"$work/new.tar"
    tar -t -f "$work/new.tar" >/dev/null
    allow_folder store "$1" "$2"
    allow_folder backup "$3" "$4"
}

unpack() { tar -x -f "$work/new.tar" -C $etc; }

# A reload cannot open the ports of these blocks.
links() { sed -nE 's/^(cluster|gateway|redis)[ :={].*/\1/p' | sort; }

copy_and_reload() {
    receive "$@"
    cp -a $etc "$work/old"
    before=$(links <$etc/holdwater.conf)
    if [ "$before" != "$(tar -x -O -f "$work/new.tar" ./holdwater.conf | links)" ]; then
        case $before in *cluster* | *gateway*) echo linked ;; *) echo alone ;; esac >$marker
    fi
    if ! { unpack && systemctl reload holdwater; }; then
        cp -a "$work/old/." $etc
        echo "The host has its former files again. See journalctl -u holdwater there." >&2
        exit 1
    fi
}

# A file that somebody wrote by hand may have the only copy of an encryption key.
keep_other_config() {
    if [ -e $etc/holdwater.conf ] && ! is_of_init; then
        cp -a --backup=numbered $etc/holdwater.conf $etc/holdwater.conf.before-init
    fi
}

copy_and_stop() {
    receive "$@"
    keep_other_config
    systemctl stop holdwater
    unpack
}

restart() {
    systemctl restart holdwater
    rm -f $marker
}

# A download that was interrupted stays in place, so that the restore continues it.
restore() {
    data=$1/jetstream
    if [ -e "$data" ] && ! { [ -e "$data/RESTORING" ] && [ -d "$data/download" ]; }; then
        aside=$(mktemp -d "$1/old.XXXX")
        mv "$data" "$aside"
        echo "The former data is in $aside."
    fi
    holdwater restore -c $etc/holdwater.conf ${2:+--at "$2"} ${3:+--history "$3"}
}

"$@"
END
)

# Root runs this text there, beside the package. A new host has no package lists, and its apt may be busy with
# upgrades. DPkg::Lock::Timeout would not cover the lock of the lists.
installation=$(
    cat <<'END'
apt_get() {
    tries=0
    until output=$(LC_ALL=C apt-get "$@" 2>&1 </dev/null); do
        tries=$((tries + 1))
        if [ $tries = 200 ] || ! printf '%s\n' "$output" | grep -q 'Could not get lock'; then
            printf '%s\n' "$output" >&2
            return 1
        fi
        [ $tries != 1 ] || echo "Waiting up to ten minutes for another apt to end"
        sleep 3
    done
}

apt_get update || echo "The package lists could not be updated, so the old ones are used." >&2
apt_get install -y --allow-downgrades ./holdwater.deb
printf '%s\n' "$output" | sed -n '/^holdwater did not start/p' >&2
END
)

# ---- steps ----

refuse() {
    printf 'deploy.sh: %s\n' "$1" >&2
    exit 2
}

stop() {
    printf 'deploy.sh: %s\n' "$1" >&2
    exit 1
}

stop_at() { stop "stopped at $1, as it could not $2. Remove the cause, and run this again."; }

quote() { printf "'%s' " "$(printf %s "$1" | sed "s/'/'\\\\''/g")"; }

on_host() {
    target=$1 line="sudo sh -ec $quoted_remote sh "
    shift
    for word; do line=$line$(quote "$word"); done
    ssh "$target" "$line"
}

checksum() { sha256sum <"$1"; }

# This sorts the hosts into running, stopped and new. No host has been changed yet.
inspect() {
    files=$folder/$1
    [ ! -e "$files/holdwater.conf.new" ] || [ "$mode" = upgrade ] ||
        stop "first merge $files/holdwater.conf.new into holdwater.conf, and delete it."
    [ -s "$files/holdwater.conf" ] && ca=$(checksum "$files/ca.pem") &&
        key=$(checksum "$files/server.key") || stop "$files lacks files that init has written."
    store_key=$(grep '^  key: ' "$files/holdwater.conf" | sha256sum)
    state=$(on_host "$1" tell_state "$ca" "$key" "$store_key" </dev/null) ||
        stop "cannot use ssh and sudo on $1, and nothing was changed. To leave it out, name the other hosts."
    case $mode:$state in # the login may have printed something first
    *running) running="$running $1" ;;
    *stopped) stopped="$stopped $1" ;;
    *foreign) stop "$1 belongs to another cluster, and nothing was changed. Its /etc/holdwater/holdwater.conf has that cluster's encryption key. If that cluster is given up, stop its server there, and move that file and the data away." ;;
    upgrade:*) stop "$1 has no server of this cluster yet, and nothing was changed. First run this with --package." ;;
    *new) new="$new $1" ;;
    *bare)
        [ -n "$package" ] || stop "$1 lacks the package, and nothing was changed. Add --package FILE."
        new="$new $1"
        ;;
    *) stop "cannot tell the state of $1, and nothing was changed." ;;
    esac
}

# The files arrive as root's, readable by the service's group.
copy() {
    tar -c -f "$work/files.tar" --owner=root --group=holdwater --mode=g+rX -C "$folder/$1" . &&
        on_host "$1" "$2" "$store_dir" "$store_unit" "$backup_dir" "$backup_unit" <"$work/files.tar"
}

install_package() {
    echo "$1: installing the package"
    ssh "$1" "cat >holdwater.deb && sudo sh -ec $(quote "$installation")" <"$package" ||
        stop_at "$1" "install the package"
}

copy_and_stop() {
    echo "$1: copying the files"
    copy "$1" copy_and_stop || stop_at "$1" "copy the files"
}

start() {
    echo "$1: ${2:-starting} the server"
    on_host "$1" restart </dev/null || stop_at "$1" "start the server (see journalctl -u holdwater there)"
}

# `status` gives up at once on a refused login, which may only mean that a reload is still under way.
# A single server can never be spared, so its best exit code is 1. A second argument is an option.
await_cluster() {
    end=$(($(date +%s) + minutes * 60)) has_told=
    while :; do
        code=0 left=$((end - $(date +%s)))
        holdwater status --operator-dir "$operator" --wait "$((left > 1 ? left : 1))s" ${2-} \
            >"$work/status" 2>&1 || code=$?
        [ $code != 0 ] && { [ $code != 1 ] || [ -z "$is_single" ]; } || return 0
        [ "$(date +%s)" -lt $end ] || break
        [ -n "$has_told" ] || echo "Not yet: $(head -n 1 "$work/status")"
        has_told=yes
        sleep 2
    done
    cat "$work/status" >&2
    stop "$1, as the cluster cannot spare a server. Do what the status says, and run this again."
}

# systemctl checks the files and sends a signal, so only the status tells what the server made of them.
check_reloads() {
    await_cluster "cannot tell whether the servers have taken their files" --json
    ! grep -qF '"reload_failed"' "$work/status" ||
        stop "a server has refused its reload. Do what the status says, and run this again."
}

await_turn() {
    [ -z "$is_single" ] || return 0
    echo "$1: waiting until a server may be taken away"
    await_cluster "stopped before $1"
}

# ---- the three jobs ----

# All reloads come first: while the servers' passwords for each other differ, none may restart.
deploy() {
    unmarked=
    for host in $running; do
        echo "$host: copying the files, and reloading the server"
        copy "$host" copy_and_reload || stop_at "$host" "reload the server"
    done
    for host in $stopped; do
        copy_and_stop "$host"
        start "$host"
    done
    # New hosts follow these restarts, which open the ports that they connect to.
    for host in $running; do
        marker=$(on_host "$host" tell_marker </dev/null) || stop_at "$host" "use ssh"
        case $marker in
        *"marked alone") start "$host" restarting ;;
        *marked*)
            await_turn "$host"
            start "$host" restarting
            ;;
        *) unmarked="$unmarked $host" ;;
        esac
    done
    for host in $new; do
        [ -z "$package" ] || install_package "$host"
        copy_and_stop "$host"
        start "$host"
    done
    for host in ${restarts_all:+$unmarked}; do
        await_turn "$host"
        start "$host" restarting
    done
}

# The package restarts a running server by itself.
upgrade() {
    for host in $stopped; do
        install_package "$host"
        start "$host"
    done
    for host in $running; do
        await_turn "$host"
        install_package "$host"
    done
}

restore() {
    if [ -n "$running" ]; then
        echo "These servers are running:$running. They will be stopped, and go back to their backups."
        printf 'Type "yes" to restore them: '
        read -r answer || true
        [ "$answer" = yes ] || stop "nothing was changed."
    fi
    for host in $new; do [ -z "$package" ] || install_package "$host"; done
    for host in $running $stopped $new; do copy_and_stop "$host"; done
    for host in $chosen; do
        echo "$host: restoring the backup"
        on_host "$host" restore "$store_dir" "$at" "$history" </dev/null || stop_at "$host" "restore the backup"
    done
    echo "Check that all hosts name the same point in time. Then run this without --restore to start the servers."
}

# ---- the arguments ----

set_mode() {
    [ "$mode" = deploy ] || refuse "--upgrade and --restore do not go together."
    mode=$1
}

set -euf
mode=deploy named= package= installs= restarts_all= at= history= minutes=10
while [ $# -gt 0 ]; do
    case $1 in
    --*=*)
        name=${1%%=*} value=${1#*=}
        shift
        set -- "$name" "$value" "$@"
        ;;
    esac
    case $1 in
    --package | --upgrade | --at | --history | --wait)
        [ -n "${2-}" ] || refuse "$1 needs a value."
        case $1 in
        --package) package=$2 installs=yes ;;
        --upgrade) package=$2 && set_mode upgrade ;;
        --at) at=$2 ;;
        --history) history=$2 ;;
        --wait) minutes=$2 ;;
        esac
        shift
        ;;
    --restart) restarts_all=yes ;;
    --restore) set_mode restore ;;
    --help | -h) usage && exit 0 ;;
    -*) refuse "unknown option $1. --help lists the options." ;;
    *.deb) refuse "$1: give one package, after --package or --upgrade." ;;
    *)
        is_known=
        for host in $hosts; do [ "$host" != "$1" ] || is_known=yes; done
        [ -n "$is_known" ] || refuse "$1 is not among the hosts: $hosts."
        case "$named " in *" $1 "*) ;; *) named="$named $1" ;; esac
        ;;
    esac
    shift
done
case $minutes in *[!0-9]* | 0?* | ??????*) refuse "--wait takes a number of minutes." ;; esac
[ -z "$at$history" ] || [ $mode = restore ] || refuse "--at and --history need --restore."
[ -z "$restarts_all" ] || [ $mode = deploy ] || refuse "--restart does not go with --$mode."
[ -z "$installs" ] || [ $mode != upgrade ] || refuse "--package does not go with --upgrade."
[ -z "$package" ] || { [ -f "$package" ] && [ -r "$package" ]; } || refuse "cannot read $package."
command -v holdwater >/dev/null || refuse "this machine lacks holdwater: install the package here too."

operator=$(dirname -- "$(realpath -- "$0")")
folder=$(dirname -- "$operator")
chosen=${named:-$hosts} running= stopped= new=
case $hosts in *" "*) is_single= ;; *) is_single=yes ;; esac
quoted_remote=$(quote "$remote")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
trap 'exit 1' HUP INT TERM
# These would replace the login in the operator's folder.
unset NATS_URL NATS_USER NATS_PASSWORD NATS_TOKEN NATS_CREDS NATS_NKEY NATS_CA

for host in $chosen; do inspect "$host"; done
$mode
if [ $mode != restore ] && [ -z "$named" ]; then
    echo "Waiting for the cluster"
    await_cluster "all hosts are done, but something is wrong"
    cat "$work/status"
    check_reloads
elif [ $mode != restore ]; then
    echo 'The cluster was not checked, as you have named hosts. See `holdwater status`, also for a refused reload.'
fi
