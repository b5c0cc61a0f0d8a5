# Puts, copies, renames and gets files.
set -eu
host=${AWS_ENDPOINT_URL#*://}
case $AWS_ENDPOINT_URL in http:*) plain=--no-ssl ;; esac
run() { s3cmd --config=/dev/null ${plain:-} --host="$host" --host-bucket="$host" --region="$AWS_REGION" --access_key="$AWS_ACCESS_KEY_ID" --secret_key="$AWS_SECRET_ACCESS_KEY" --no-progress --quiet "$@"; }
head -c 20000000 /dev/urandom > large.bin
run put large.bin "s3://$BUCKET/large.bin"
run cp "s3://$BUCKET/large.bin" "s3://$BUCKET/copy.bin"
run mv "s3://$BUCKET/copy.bin" "s3://$BUCKET/sub/moved.bin"
run get "s3://$BUCKET/sub/moved.bin" back.bin
cmp large.bin back.bin
echo small > small.txt
run put --no-preserve small.txt "s3://$BUCKET/small.txt"
run get "s3://$BUCKET/small.txt" back.txt
cmp small.txt back.txt
run info "s3://$BUCKET" > info
run del --recursive --force "s3://$BUCKET"
