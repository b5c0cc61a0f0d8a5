"""The cases of s3-requests.test.ts. The argument names one; it has a bucket and a user of its own."""

import base64
import hashlib
import json
import os
import re
import sys
import time
import urllib.error
import urllib.request
from collections.abc import Callable
from datetime import datetime, timedelta
from email.utils import format_datetime
from pathlib import Path
from typing import Any

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

CASE = sys.argv[1]
BUCKET = CASE.replace("_", "-")
URL = f"{os.environ['AWS_ENDPOINT_URL']}/{BUCKET}"
OBJECT = {"Bucket": BUCKET, "Key": "k"}
MD5 = hashlib.md5(b"4711")
owner, iam = boto3.client("s3"), boto3.client("iam")


def customer_key(key: bytes) -> dict:
    encoded, digest = [base64.b64encode(value).decode() for value in [key, hashlib.md5(key).digest()]]
    return {"SSECustomerAlgorithm": "AES256", "SSECustomerKey": encoded, "SSECustomerKeyMD5": digest}


KEY, WRONG_KEY = customer_key(b"k" * 32), customer_key(b"w" * 32)


def client_of(keys: dict, version: str = "s3v4") -> Any:
    secrets = {"aws_secret_access_key": keys["SecretAccessKey"], "aws_session_token": keys.get("SessionToken")}
    return boto3.client("s3", aws_access_key_id=keys["AccessKeyId"], config=Config(signature_version=version), **secrets)


def policy(effect: str, action: str, **more: Any) -> str:
    resources = [f"arn:aws:s3:::{BUCKET}", f"arn:aws:s3:::{BUCKET}/*"]
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": action, "Resource": resources, **more}]})


def refused(code: str, call: Callable, **parameters: Any) -> str:
    """The message of the error."""
    try:
        call(**parameters)
    except ClientError as error:
        assert error.response["Error"]["Code"] == code, f"{parameters}: {error}, expected {code}"
        return error.response["Error"]["Message"]
    raise AssertionError(f"{call.__name__} {parameters} succeeded, expected {code}")


def send(method: str, url: str, body: bytes | None = None, headers: dict | None = None) -> Any:
    try:
        return urllib.request.urlopen(urllib.request.Request(url, body, headers or {}, method=method))
    except urllib.error.HTTPError as error:
        return error


def post(fields: dict) -> Any:
    parts = [*fields.items(), ("file", "from a form")]
    body = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in parts) + "--b--\r\n"
    return send("POST", URL, body.encode(), {"Content-Type": "multipart/form-data; boundary=b"})


def begin(client: Any, **parameters: Any) -> dict:
    return {**OBJECT, "UploadId": client.create_multipart_upload(**OBJECT, **parameters)["UploadId"]}


def one_part(part: dict, *names: str) -> dict:
    return {"MultipartUpload": {"Parts": [{"PartNumber": 1, **{name: part[name] for name in ("ETag", *names)}}]}}


def keys_of(bucket: str) -> list[str]:
    return [entry["Key"] for entry in owner.list_objects_v2(Bucket=bucket).get("Contents", [])]


def log_with(bucket: str, wanted: str) -> str:
    for _ in range(300):
        text = "".join(owner.get_object(Bucket=bucket, Key=key)["Body"].read().decode() for key in keys_of(bucket))
        if wanted in text:
            return text
        time.sleep(0.2)
    raise AssertionError(f"no line has {wanted}:\n{text}")


def temporary_urls() -> None:
    for version in ["s3", "s3v4"]:
        url_of = client_of(boto3.client("sts").get_session_token()["Credentials"], version).generate_presigned_url
        assert send("PUT", url_of("put_object", {**OBJECT, "ContentType": "a/b"}), b"new", {"Content-Type": "a/b"}).status == 200
        url = url_of("get_object", OBJECT)
        assert send("GET", url).read() == b"new", version
        assert send("GET", f"{url}&x-amz-content-sha256=UNSIGNED-PAYLOAD").status == 403, version
        assert send("GET", f"{url}&utm_source=a").status == (200 if version == "s3" else 403)


def unknown_parameters() -> None:
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Allow", "s3:*", Principal="*"))
    for query in ["v=3", "_=1700000000", "id=7&prefix=a", "bucket=b&key=k&etag=1"]:
        assert send("GET", f"{URL}/k?{query}").read() == b"content", query
        assert send("HEAD", f"{URL}/k?{query}").status == 200, query
        assert [send(method, f"{URL}/k?{query}", b"").status for method in ["PUT", "DELETE"]] == [501, 501], query
    assert b"<KeyCount>1<" in send("GET", f"{URL}?list-type=2&_=1&metadata=true").read()
    assert b"GetObjectTorrent" in send("GET", f"{URL}/k?v=3&torrent").read()
    home = {"StringLike": {"s3:prefix": "home/*"}}
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Allow", "s3:*", Principal="*", Condition=home))
    assert [send("GET", f"{URL}{rest}prefix=home/").status for rest in ["?", "?acl&", "/k?"]] == [200, 403, 403]


def anonymous_forms() -> None:
    assert post({"key": "form"}).status == 403
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Allow", "s3:PutObject", Principal="*"))
    assert post({"key": "form"}).status == 204
    assert post({"key": "tagged", "tagging": "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>"}).status == 403
    assert post({"key": "half", "AWSAccessKeyId": keys["AccessKeyId"]}).status == 400
    assert keys_of(BUCKET) == ["form", "k"]


def customer_objects() -> None:
    digest = base64.b64encode(MD5.digest()).decode()
    refused("BadDigest", owner.put_object, **OBJECT, Body=b"4712", ContentMD5=digest, **KEY)
    etag = owner.put_object(**OBJECT, Body=b"4711", ContentMD5=digest, ChecksumAlgorithm="SHA256", **KEY)["ETag"]
    assert MD5.hexdigest() not in etag and owner.list_objects_v2(Bucket=BUCKET)["Contents"][0]["ETag"] == etag
    asked = {**OBJECT, "ObjectAttributes": ["Checksum"]}
    refused("InvalidRequest", owner.get_object_attributes, **asked)
    refused("AccessDenied", owner.get_object_attributes, **asked, **WRONG_KEY)
    assert "ChecksumSHA256" in owner.get_object_attributes(**asked, **KEY)["Checksum"]
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Allow", "s3:*", Principal="*"))
    assert send("GET", f"{URL}/k?attributes", None, {"x-amz-object-attributes": "Checksum", "openlake-unlocked": etag[1:-1]}).status == 400

    source_key = {f"CopySource{name}": value for name, value in KEY.items()}
    decrypted = owner.copy_object(**OBJECT, CopySource=OBJECT, **source_key)["CopyObjectResult"]
    assert decrypted["ETag"] == f'"{MD5.hexdigest()}"' and owner.get_object(**OBJECT)["Body"].read() == b"4711"
    refused("InvalidRequest", owner.copy_object, **OBJECT, CopySource=OBJECT)
    assert MD5.hexdigest() not in owner.copy_object(**OBJECT, CopySource=OBJECT, **KEY)["CopyObjectResult"]["ETag"]

    # An SDK repeats a call under the same id. The second try must recognize the first.
    named = dict(zip(["algorithm", "key", "key-md5"], KEY.values(), strict=True))
    headers = {f"x-amz-server-side-encryption-customer-{name}": value for name, value in named.items()}
    headers |= {"If-None-Match": "*", "amz-sdk-invocation-id": "call"}
    first, second, other = [send("PUT", f"{URL}/once", body, headers) for body in [b"4711", b"4711", b"4712"]]
    assert (first.status, second.status, other.status) == (200, 200, 412) and first.headers["ETag"] == second.headers["ETag"]


def customer_uploads() -> None:
    upload = begin(owner, ChecksumAlgorithm="SHA256", **KEY)
    part, again = [owner.upload_part(**upload, PartNumber=1, Body=b"4711", ChecksumAlgorithm="SHA256", **KEY) for _ in range(2)]
    assert MD5.hexdigest() not in part["ETag"] and part["ETag"] == again["ETag"]
    for call, more in [(owner.list_parts, {}), (owner.complete_multipart_upload, one_part(part, "ChecksumSHA256"))]:
        refused("InvalidRequest", call, **upload, **more)
        refused("AccessDenied", call, **upload, **more, **WRONG_KEY)
        assert "'ChecksumSHA256'" in repr(call(**upload, **more, **KEY))
    assert "ChecksumSHA256" not in owner.complete_multipart_upload(**upload, **one_part(part))

    upload = begin(owner, **KEY)
    part = owner.upload_part(**upload, PartNumber=1, Body=b"4711", **KEY)
    assert "ChecksumCRC32" in owner.list_parts(**upload, **KEY)["Parts"][0]
    assert "Checksum" not in repr(owner.list_parts(**upload)["Parts"])
    guess = one_part({**part, "ChecksumCRC32": "AAAAAA=="}, "ChecksumCRC32")
    assert "Checksum" not in repr(owner.complete_multipart_upload(**upload, **guess))
    assert owner.get_object(**OBJECT, **KEY)["Body"].read() == b"4711"


def initiators() -> None:
    iam.put_user_policy(UserName=CASE, PolicyName="own", PolicyDocument=policy("Allow", "s3:PutObject"))
    of_owner, own, denied = begin(owner), begin(user), begin(user)
    initiator = {"ID": iam.get_user(UserName=CASE)["User"]["Arn"], "DisplayName": CASE}
    uploads = owner.list_multipart_uploads(Bucket=BUCKET)["Uploads"]
    assert [upload["Initiator"] for upload in uploads] == [uploads[0]["Owner"], initiator, initiator], uploads
    assert owner.list_parts(**own)["Initiator"] == initiator
    for call in [user.list_parts, user.abort_multipart_upload]:
        refused("AccessDenied", call, **of_owner)
        call(**own)
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Deny", "s3:AbortMultipartUpload", Principal="*"))
    refused("AccessDenied", user.abort_multipart_upload, **denied)
    user.list_parts(**denied)
    iam.update_user(UserName=CASE, NewUserName="renamed")
    user.list_parts(**denied)
    iam.create_user(UserName=CASE)
    refused("AccessDenied", client_of(iam.create_access_key(UserName=CASE)["AccessKey"]).list_parts, **denied)


def refused_by_s3() -> None:
    upload = begin(owner, ChecksumAlgorithm="SHA256")
    part = owner.upload_part(**upload, PartNumber=1, Body=b"4711", ChecksumAlgorithm="SHA256")
    assert "missing for part 1" in refused("InvalidRequest", owner.complete_multipart_upload, **upload, **one_part(part))
    unsupported = "AccessControlListNotSupported"
    refused(unsupported, owner.put_bucket_acl, Bucket=BUCKET, ACL="private")
    refused(unsupported, owner.put_object_acl, **OBJECT, ACL="private")
    owner.put_object_acl(**OBJECT, ACL="bucket-owner-full-control")
    for acl in ["private", "bucket-owner-full-control"]:
        owner.put_object(**OBJECT, ACL=acl)
    calls = [owner.put_object, owner.put_object_acl, owner.create_multipart_upload]
    assert all("bucket does not allow" in refused(unsupported, call, **OBJECT, ACL="public-read") for call in calls)
    owner.put_bucket_ownership_controls(Bucket=BUCKET, OwnershipControls={"Rules": [{"ObjectOwnership": "ObjectWriter"}]})
    owner.put_object_acl(**OBJECT, ACL="private")
    assert all("bucket policy" in refused(unsupported, call, **OBJECT, ACL="public-read") for call in calls)
    owner.put_public_access_block(Bucket=BUCKET, PublicAccessBlockConfiguration={"BlockPublicAcls": True})
    assert all("BlockPublicAcls" in refused("AccessDenied", call, **OBJECT, ACL="public-read") for call in calls)
    owner.put_bucket_policy(Bucket=BUCKET, Policy=policy("Allow", "s3:GetObject", Principal="*"))
    assert [send(method, f"{URL}/k", None, {"x-amz-server-side-encryption": "AES256"}).status for method in ["GET", "HEAD"]] == [400, 400]


def expiration() -> None:
    def midnight_after(start: datetime, days: int) -> datetime:
        return start.replace(hour=0, minute=0, second=0, microsecond=0) + timedelta(days=days + 1)

    def header(key: str, days: int, rule: str) -> str:
        date = midnight_after(owner.head_object(Bucket=BUCKET, Key=key)["LastModified"], days)
        return f'expiry-date="{format_datetime(date).replace("+0000", "GMT")}", rule-id="{rule}"'

    other_node = boto3.client("s3", endpoint_url=os.environ["OTHER_ENDPOINT"])
    owner.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    assert "Expiration" not in other_node.head_object(**OBJECT)
    abort = {"AbortIncompleteMultipartUpload": {"DaysAfterInitiation": 2}}
    rules = [
        {"ID": 'k "ö"/', "Filter": {"Prefix": "k"}, "Expiration": {"Days": 9}, **abort},
        {"ID": "tag", "Filter": {"Tag": {"Key": "a", "Value": "b"}}, "Expiration": {"Days": 3}},
        {"ID": "size", "Filter": {"ObjectSizeGreaterThan": 100}, "Expiration": {"Date": "2099-01-01T00:00:00Z"}},
        {"ID": "off", "Filter": {}, "Expiration": {"Days": 1}, "Status": "Disabled"},
    ]
    configuration = {"Rules": [{"Status": "Enabled", **rule} for rule in rules]}
    owner.put_bucket_lifecycle_configuration(Bucket=BUCKET, LifecycleConfiguration=configuration)
    rule = "k%20%22%C3%B6%22%2F"
    for call in [other_node.head_object, other_node.get_object]:
        for more in [{}, {"PartNumber": 1}, {"VersionId": "null"}]:
            assert call(**OBJECT, **more)["Expiration"] == header("k", 9, rule), more
    assert owner.put_object(**OBJECT, Tagging="a=b")["Expiration"] == header("k", 3, "tag")
    assert "Expiration" not in owner.head_object(**OBJECT, VersionId="null")
    assert owner.copy_object(Bucket=BUCKET, Key="copy", CopySource=OBJECT)["Expiration"] == header("copy", 3, "tag")
    assert "Expiration" not in owner.put_object(Bucket=BUCKET, Key="small", Body=b"x" * 100)
    large = owner.put_object(Bucket=BUCKET, Key="large", Body=b"x" * 101)
    assert large["Expiration"] == 'expiry-date="Thu, 01 Jan 2099 00:00:00 GMT", rule-id="size"'
    assert post(owner.generate_presigned_post(BUCKET, "k2")["fields"]).headers["x-amz-expiration"] == header("k2", 9, rule)

    created = owner.create_multipart_upload(**OBJECT)
    upload = {**OBJECT, "UploadId": created["UploadId"]}
    abort_date = midnight_after(owner.list_multipart_uploads(Bucket=BUCKET)["Uploads"][0]["Initiated"], 2)
    assert all((reply["AbortDate"], reply["AbortRuleId"]) == (abort_date, rule) for reply in [created, owner.list_parts(**upload)])
    part = owner.upload_part(**upload, PartNumber=1, Body=b"4711")
    assert owner.complete_multipart_upload(**upload, **one_part(part))["Expiration"] == header("k", 9, rule)
    owner.delete_bucket_lifecycle(Bucket=BUCKET)
    assert "Expiration" not in other_node.head_object(**OBJECT)


def bucket_logs() -> None:
    for name in ["logs", "elsewhere"]:
        owner.create_bucket(Bucket=name)
    owner.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    owner.put_bucket_logging(Bucket=BUCKET, BucketLoggingStatus={"LoggingEnabled": {"TargetBucket": "logs", "TargetPrefix": ""}})
    target = {"Bucket": "elsewhere", "Key": "out"}
    owner.copy_object(**target, CopySource=OBJECT)
    owner.upload_part_copy(**target, UploadId=owner.create_multipart_upload(**target)["UploadId"], PartNumber=1, CopySource=OBJECT)
    refused("AccessDenied", user.copy_object, **target, CopySource=OBJECT)
    url = boto3.client("s3", config=Config(signature_version="s3")).generate_presigned_url("get_object", OBJECT)
    send("GET", url, None, {"Referer": f"{url}#X-Amz-Security-Token=secret"}).read()
    of_form = post(owner.generate_presigned_post(BUCKET, "form")["fields"]).headers["x-amz-version-id"]
    upload = begin(owner)
    whole = owner.complete_multipart_upload(**upload, **one_part(owner.upload_part(**upload, PartNumber=1, Body=b"4711")))["VersionId"]
    owner.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "form", "VersionId": of_form}]})
    text = log_with("logs", "BATCH.DELETE.OBJECT")
    fields = r' ((?:REST|BATCH)\S+) (\S+) (?:-|"[^"]*") (\d+) \S+ \S+ (\S+) \d+ \d+ "[^"]*" "[^"]*" (\S+) - (\S+) '
    lines = [" ".join(line) for line in re.findall(fields, text)]
    for line in [
        "REST.COPY.OBJECT_GET k 200 7 null SigV4",
        "REST.COPY.PART_GET k 200 7 null SigV4",
        "REST.COPY.OBJECT_GET k 403 - - SigV4",
        "REST.GET.OBJECT k 200 7 null SigV2",
        f"REST.POST.OBJECT form 204 11 {of_form} SigV2",
        f"REST.POST.UPLOAD k 200 4 {whole} SigV4",
        f"BATCH.DELETE.OBJECT form 204 - {of_form} SigV4",
    ]:
        assert line in lines, f"{line} is not in\n{text}"
    assert re.search("Signature=([^&]+)", url)[1] not in text and "secret" not in text


def access_log() -> None:
    def receives_nothing(reason: str) -> None:
        deadline = time.monotonic() + 300
        while reason not in Path(os.environ["NODE_LOG"]).read_text():
            assert time.monotonic() < deadline, f"no delivery was refused because {reason}"
            time.sleep(0.1)
        assert keys_of("audit") == []
        owner.delete_bucket(Bucket="audit")

    iam.attach_user_policy(UserName=CASE, PolicyArn="arn:aws:iam::aws:policy/AmazonS3FullAccess")
    user.create_bucket(Bucket="audit")
    receives_nothing("a user or another namespace created it")
    owner.create_bucket(Bucket="audit")
    owner.delete_bucket_policy(Bucket=BUCKET)
    log_with("audit", "DeleteBucketPolicy")
    for key in keys_of("audit"):
        owner.delete_object(Bucket="audit", Key=key)
    owner.delete_bucket(Bucket="audit")
    owner.create_bucket(Bucket="audit")
    receives_nothing("it is not the bucket that received the access log before")


owner.create_bucket(Bucket=BUCKET)
owner.put_object(**OBJECT, Body=b"content")
iam.create_user(UserName=CASE)
keys = iam.create_access_key(UserName=CASE)["AccessKey"]
user = client_of(keys)
globals()[CASE]()
