# A synchronised folder whose files change in time only, are renamed, and come back.
set -eu
export RCLONE_CONFIG_STORE_TYPE=s3 RCLONE_CONFIG_STORE_PROVIDER=Other RCLONE_CONFIG_STORE_ENV_AUTH=true
export RCLONE_CONFIG_STORE_ENDPOINT="$AWS_ENDPOINT_URL" RCLONE_CONFIG_STORE_REGION="$AWS_REGION" RCLONE_CONFIG=/dev/null
mkdir -p in/sub
head -c 12000000 /dev/urandom > in/large.bin
: > in/empty
echo 'a text' > 'in/sub/with space.txt'
rclone sync in "store:$BUCKET/data"
touch in/sub/*.txt in/large.bin
rclone sync in "store:$BUCKET/data"
rclone check in "store:$BUCKET/data" 2> checked
rclone moveto "store:$BUCKET/data/large.bin" "store:$BUCKET/data/renamed.bin"
rclone copy "store:$BUCKET/data" out
cmp in/large.bin out/renamed.bin
# As with the providers AWS and Minio, rclone compares the ETag of a multipart upload with one that it computes.
rclone copyto --s3-upload-cutoff 5M --s3-use-multipart-etag=true in/large.bin "store:$BUCKET/data/parts.bin"
rclone purge "store:$BUCKET/data"

# A served folder keeps no versions.
[ "${VERSIONS:-}" != none ] || exit 0
# What the bucket held before the last change, and the older versions removed.
rclone backend versioning "store:$BUCKET" Enabled > versioning
rclone copyto in/large.bin "store:$BUCKET/kept.bin"
sleep 1
before="$(date -u '+%Y-%m-%d %H:%M:%S')"
sleep 1
rclone delete "store:$BUCKET/kept.bin"
test -z "$(rclone lsf "store:$BUCKET")"
rclone copy --s3-version-at "$before" "store:$BUCKET" back
cmp in/large.bin back/kept.bin
rclone backend cleanup-hidden "store:$BUCKET"
test -z "$(rclone lsf --s3-versions "store:$BUCKET")"
