#!/bin/sh
# Runs a command without what macOS lacks: unshare --user --map-root-user --mount --net sh like-macos.sh FOLDER COMMAND...
# FOLDER/bin becomes the whole PATH, and FOLDER/seccomp.json is the profile to apply.
set -eu
folder=$1
shift
python=$(python3 -c 'import sys; print(sys.executable)')

# 127.0.0.1 is the only address.
ip link set lo up
ip address del 127.0.0.1/8 dev lo
ip address add 127.0.0.1/32 dev lo

# The only program is ps, which macOS has. That of Linux reads /proc, so it gets it back in a mount namespace of its own.
mkdir "$folder/bin"
cat >"$folder/bin/ps" <<END
#!/bin/sh
exec $(command -v unshare) --mount /bin/sh -c '$(command -v umount) /proc && exec $(command -v ps) "\$@"' ps "\$@"
END
chmod +x "$folder/bin/ps"

mount -t tmpfs none /sys
mount -t tmpfs none /proc
PATH=$folder/bin exec "$python" "${0%/*}/confined.py" "$folder/seccomp.json" "$@"
