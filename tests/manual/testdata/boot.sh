#!/bin/bash
# boot.sh NAME HOSTS HOMES REPOSITORY PROGRAM... is the first process of a machine, in new
# namespaces. It hides every directory to which the manual writes, and runs until its input ends.
set -eu
[ $$ = 1 ] || { echo "boot.sh must run in namespaces of its own" >&2; exit 1; }
umask 022
name=$1 hosts=$2 homes=$3 repository=$4
shift 4

echo "$name" >/proc/sys/kernel/hostname
mount -n -t tmpfs -o mode=755 tmpfs /mnt
mkdir /mnt/homes /mnt/bin /mnt/etc /mnt/etc.work
mount -n --bind "$homes" /mnt/homes
cp -r "$repository/deploy/systemd" /mnt/systemd
install -m 755 testdata/bin/* /mnt/bin
for program; do
	touch "/mnt/bin/${program##*/}"
	mount -n --bind "$program" "/mnt/bin/${program##*/}"
done

mount -n --rbind /mnt/bin /usr/local/bin
mount -n --bind "/mnt/homes/$name" /root
mount -n -t overlay -o lowerdir=/etc,upperdir=/mnt/etc,workdir=/mnt/etc.work overlay /etc
for dir in /run /var/lib /var/log; do mount -n -t tmpfs -o mode=755 tmpfs $dir; done
for dir in /tmp /var/tmp; do mount -n -t tmpfs tmpfs $dir; done
rm -rf /etc/hosts /etc/kvorum /etc/kubernetes
printf '127.0.0.1 localhost\n%s' "$hosts" >/etc/hosts

echo ready
# While it waits, bash also reaps the orphans of the namespace.
cat >/dev/null || true
