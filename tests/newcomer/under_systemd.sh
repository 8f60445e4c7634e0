# shipped.py boots a Debian without a network, whose systemd runs this.
set -euxo pipefail
[ "$(systemd-detect-virt --container)" = systemd-nspawn ] # it replaces this system's files
cd /check
trap 'journalctl -u holdwater -n 20 --no-pager' EXIT
conf=/etc/holdwater/holdwater.conf

eventually() {
    for _ in {1..240}; do "$@" && return; sleep 1; done
    false
}
fails() { ! "$@"; }
unit() { systemctl show holdwater --value -p "$1"; }
varz_has() { [[ $(curl -fsS http://127.0.0.1:8222/varz) == *"$1"* ]]; }
s3() { curl -fsS --aws-sigv4 aws:amz:us-east-1:s3 -u app:secret -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' "http://127.0.0.1:9000/$1" "${@:2}"; }
has_its_data() { [ "$(s3 photos/a)" = cat ]; }
redis() { redis-cli -u redis://app:secret@127.0.0.1:6380 --no-auth-warning "$@"; }
script_gives() { [ "$(redis EVAL 'redis.call("SET", KEYS[1], 1) return redis.call("INCR", KEYS[1])' 1 n)" = "$1" ]; }
as_sys() { NATS_USER=sys NATS_PASSWORD=secret holdwater "$@"; }

: The last release, with a login, data and a backup
dpkg -i old.deb
holdwater healthcheck
install -m 600 <(echo "PASSWORD='secret'") /etc/holdwater/holdwater.env
cat >>$conf <<'END'
accounts {
  APP { jetstream: on, users: [{ user: app, password: $PASSWORD }] }
  $SYS { users: [{ user: sys, password: $PASSWORD }] }
}
s3 { listen: "127.0.0.1:9000" }
backup { to: /var/backups/holdwater }
END
systemctl restart holdwater
s3 photos -X PUT
s3 photos/a -X PUT -d cat
as_sys backup --cluster

: An upgrade restarts the server
pid=$(unit MainPID)
dpkg -i new.deb
[ "$(unit MainPID)" != "$pid" ]
pid=$(unit MainPID)
cmp /proc/"$pid"/exe /usr/bin/holdwater
[ "$(stat -c %U /proc/"$pid")" = holdwater ]
[ -z "$(systemd-analyze verify --man=no holdwater.service 2>&1)" ]
fails nsenter -t "$pid" -m touch /etc/written
has_its_data

: A script of the Redis port runs, in a process with a filter of its own
echo 'redis { listen: "127.0.0.1:6380" }' >>$conf
systemctl restart holdwater
pid=$(unit MainPID)
eventually script_gives 2
child=$(cat /proc/"$pid"/task/*/children)
filters() { awk '$1 == "Seccomp_filters:" { print $2 }' "/proc/${1% }/status"; }
[ "$(filters "$child")" -gt "$(filters "$pid")" ]
[[ $(redis EVAL 'while true do end' 0) == *'CPU time'* ]]
script_gives 2

: A reload applies a good file, and fails with a bad one
echo 'max_connections: 4321' >>$conf
systemctl reload holdwater
eventually varz_has '"max_connections": 4321'
echo 'no_such_option: 1' >>$conf
fails systemctl reload holdwater
sed -i '$d' $conf
[ "$(unit MainPID)" = "$pid" ]

: A crash, a backup, and a restore as root
kill -KILL "$pid"
eventually has_its_data
as_sys backup --cluster
systemctl stop holdwater
[ "$(unit Result)" = success ]
mv /var/lib/holdwater/jetstream lost
PASSWORD=secret holdwater restore -c $conf
systemctl start holdwater
has_its_data

: A purge stops the server, and keeps its data
cp $conf kept.conf
dpkg --purge holdwater
fails systemctl is-active holdwater
[ ! -e $conf ]
dpkg -i new.deb
systemctl is-enabled holdwater
holdwater healthcheck
cp kept.conf $conf
systemctl restart holdwater
has_its_data

: The steps that init prints, with backups on a mount that comes late
echo '127.0.0.1 n1.test' >>/etc/hosts
mount_unit=$(systemd-escape --path --suffix=mount /mnt/slow-disk)
printf '[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\nExecStart=sleep 3\n' >/etc/systemd/system/slow.service
printf '[Unit]\nWants=slow.service\nAfter=slow.service\n[Mount]\nWhat=/check/disk\nWhere=/mnt/slow-disk\nOptions=bind\n' >"/etc/systemd/system/$mount_unit"
mkdir disk
systemctl start "$mount_unit"
holdwater init --hosts n1.test --out cluster --store-dir /srv/store --backup-to /mnt/slow-disk/backups >steps
printf '#!/bin/sh\nexec sh -c "$2"\n' | install -D /dev/stdin tools/ssh
printf '#!/bin/sh\nexec "$@"\n' | install /dev/stdin tools/sudo
PATH=$PWD/tools:$PATH sh -c "$(grep '^    sh ' steps)"
. cluster/operator/env.sh
[ -z "$(systemd-analyze verify --man=no holdwater.service 2>&1)" ]
systemctl stop holdwater "$mount_unit"
systemctl start holdwater
systemctl is-active "$mount_unit"
holdwater backup --cluster
[ -d disk/backups/n1.test ]
holdwater status

: Without that mount, the server still starts
systemctl stop "$mount_unit"
systemctl is-active holdwater
rm "/etc/systemd/system/$mount_unit"
systemctl daemon-reload
systemctl restart holdwater
fails holdwater backup --cluster

trap - EXIT
echo all steps passed
