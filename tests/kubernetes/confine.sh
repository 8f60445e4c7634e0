# confine.sh NODE FOLDER ADDRESS: process 1 of the sandbox's namespaces. It makes a root of its own from the
# packages in NODE, says "ready", and ends with its input. All that is written goes to FOLDER.
set -euo pipefail
packages=$1 folder=$2 address=$3
root=$folder/root

mkdir "$root"
cp -a "$packages/." "$root"
mount --bind "$root" "$root"
cd "$root"
mount -t proc proc proc
mount -t sysfs -o ro sysfs sys
mount -t tmpfs tmpfs run

# Each hierarchy begins at the sandbox's own cgroup.
mount -t tmpfs tmpfs sys/fs/cgroup
for controllers in $(cut -d : -f 2 /proc/self/cgroup); do
    mkdir "sys/fs/cgroup/${controllers#name=}"
    mount -t cgroup -o "${controllers/name=/none,name=}" cgroup "sys/fs/cgroup/${controllers#name=}"
done

# Of the machine's devices there are only these. The volumes are loop devices.
mount -t tmpfs -o mode=755 tmpfs dev
cp -a /dev/{null,zero,full,random,urandom,tty,loop-control,fd,stdin,stdout,stderr} dev
for number in {0..127}; do mknod "dev/loop$number" b 7 "$number"; done
mkdir dev/{pts,shm}
mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
ln -s pts/ptmx dev/ptmx
ln -s null dev/kmsg

# No setting of the machine's kernel can change, but those of the own network can.
mount --bind proc/sys/net proc/sys/net
mount --rbind proc/sys proc/sys
mount -o remount,bind,ro proc/sys
# A kubelet wants to read these values, so files stand in for them.
while read -r name value; do
    echo "$value" >"run/${name//\//.}"
    mount --bind "run/${name//\//.}" "proc/sys/$name"
done <<END
vm/overcommit_memory 1
vm/panic_on_oom 0
kernel/panic 10
kernel/panic_on_oops 1
kernel/keys/root_maxkeys 1000000
kernel/keys/root_maxbytes 25000000
END

hostname node
mkdir machine
pivot_root . machine
hash -r
umount --lazy /machine
mount --make-rshared /

# The bridge leads nowhere, and there is no default route.
ip link set lo up
ip link add pods address 02:00:00:00:00:01 type bridge
ip address add "$address/24" dev pods
ip link set pods up

echo ready
exec catatonit -- cat >/dev/null
