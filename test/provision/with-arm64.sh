#!/bin/sh
# Runs a command that starts arm64 programs. Without systemd, nothing registers Debian's qemu-user-static with the kernel. Call this under
# `unshare --mount`: the kernel drops the registration with the last mount of binfmt_misc.
set -eu
formats=/proc/sys/fs/binfmt_misc
[ -e $formats/register ] || mount -t binfmt_misc binfmt_misc $formats
[ -e $formats/qemu-aarch64 ] || cat /usr/lib/binfmt.d/qemu-aarch64.conf >$formats/register
exec "$@"
