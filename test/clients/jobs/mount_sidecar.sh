# What a kubelet does with the pod of docs/operating/mount.md, given its commands as SIDECAR, PROBE and JOB. It needs its own mount namespace.
set -eu
mount -t tmpfs tmpfs /mnt
# The first sidecar crashes and leaves its mount behind. The second is stopped.
for signal in KILL TERM; do
  sh -ec "$SIDECAR" &
  pid=$!
  trap 'kill -s KILL "$pid" 2> /dev/null || true' EXIT
  until sh -c "$PROBE" > /dev/null 2>&1; do
    kill -0 "$pid"
    sleep 0.1
  done
  setpriv --reuid 1000 --regid 1000 --clear-groups sh -c "$JOB && cat /mnt/datasets/train/000000 > /dev/null"
  kill -s "$signal" "$pid"
  wait "$pid" || true
done
if grep ' /mnt/datasets ' /proc/mounts; then exit 1; fi
