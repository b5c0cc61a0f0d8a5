# LMCache names the bucket by the host, and few machines resolve names below localhost. So it gets a table of hosts of its own.
set -eu
address=${AWS_ENDPOINT_URL#*://}
{ cat /etc/hosts; echo "${address%:*} $BUCKET.localhost"; } > hosts
exec unshare --mount sh -ec 'mount --bind hosts /etc/hosts; exec python "$0"' "$(dirname "$0")/lmcache_chunks.py"
