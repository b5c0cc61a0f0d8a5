"""The steps of full-store.test.ts. The argument names one; they run in the order of this file, on one store."""

import datetime
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

MIB = 1 << 20
NO_RETRIES = Config(retries={"total_max_attempts": 1})
s3, iam = boto3.client("s3", config=NO_RETRIES), boto3.client("iam", config=NO_RETRIES)
# Larger than the reserve of a drive, so that no copy of it fits.
LARGE = bytes(range(256)) * (48 * MIB // 256)
BODIES = {"small": b"small", "inline": LARGE[:100_000], "large": LARGE}
FUTURE = datetime.datetime(2099, 1, 1, tzinfo=datetime.timezone.utc)


def outcome(call, **parameters):
    try:
        call(**parameters)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "OK"


def policy(effect, **more):
    return json.dumps({"Version": "2012-10-17", "Statement": [{"Effect": effect, "Action": "s3:*", "Resource": "*", **more}]})


def until(what, holds):
    deadline = time.monotonic() + 240
    while not holds():
        assert time.monotonic() < deadline, f"timed out waiting until {what}"
        time.sleep(0.5)


def top_up():
    """Writes until the store refuses objects of every size."""
    for size in [4 * MIB, 256 << 10, 60_000, 4000]:
        while True:
            code = outcome(s3.put_object, Bucket="filler", Key=os.urandom(8).hex(), Body=LARGE[:size])
            if code != "OK":
                assert code == "InsufficientStorage", code
                break


def body(bucket, key, **more):
    return s3.get_object(Bucket=bucket, Key=key, **more)["Body"].read()


def versions(bucket):
    listed = s3.list_object_versions(Bucket=bucket)
    return listed.get("Versions", []) + listed.get("DeleteMarkers", [])


def fill():
    s3.create_bucket(Bucket="locked", ObjectLockEnabledForBucket=True)
    for bucket in ["versioned", "expiring", "filler", "empty"]:
        s3.create_bucket(Bucket=bucket)
    for bucket in ["versioned", "expiring", "filler"]:
        s3.put_bucket_versioning(Bucket=bucket, VersioningConfiguration={"Status": "Enabled"})
    for key, content in BODIES.items():
        s3.put_object(Bucket="versioned", Key=key, Body=content, Tagging="a=b", ServerSideEncryption="AES256")
        s3.put_object(Bucket="versioned", Key=key, Body=b"newer")
    s3.put_object(Bucket="locked", Key="large", Body=LARGE)
    for number in range(4):
        s3.put_object(Bucket="expiring", Key=f"log-{number}", Body=LARGE[: 4 * MIB])
    upload = s3.create_multipart_upload(Bucket="versioned", Key="unfinished")["UploadId"]
    s3.upload_part(Bucket="versioned", Key="unfinished", UploadId=upload, PartNumber=1, Body=b"part")
    iam.create_group(GroupName="jobs")
    iam.put_group_policy(GroupName="jobs", PolicyName="all", PolicyDocument=policy("Allow"))
    iam.create_user(UserName="job")
    iam.add_user_to_group(GroupName="jobs", UserName="job")
    key = iam.create_access_key(UserName="job")["AccessKey"]
    s3.put_object(Bucket="filler", Key="credentials", Body=f"{key['AccessKeyId']} {key['SecretAccessKey']}")


def revoke():
    key, secret = body("filler", "credentials").decode().split()
    job = boto3.client("s3", aws_access_key_id=key, aws_secret_access_key=secret, config=NO_RETRIES)

    def access():
        return outcome(job.get_object, Bucket="versioned", Key="small")

    assert access() == "OK"
    for status, code in [("Inactive", "InvalidAccessKeyId"), ("Active", "OK")]:
        iam.update_access_key(UserName="job", AccessKeyId=key, Status=status)
        assert access() == code
    iam.put_user_policy(UserName="job", PolicyName="none", PolicyDocument=policy("Deny"))
    assert access() == "AccessDenied"
    iam.delete_user_policy(UserName="job", PolicyName="none")
    principal = {"AWS": iam.get_user(UserName="job")["User"]["Arn"]}
    s3.put_bucket_policy(Bucket="versioned", Policy=policy("Deny", Principal=principal, Resource="arn:aws:s3:::versioned/*"))
    assert access() == "AccessDenied"
    s3.delete_bucket_policy(Bucket="versioned")
    assert access() == "OK"
    iam.delete_group_policy(GroupName="jobs", PolicyName="all")
    assert access() == "AccessDenied"
    iam.remove_user_from_group(GroupName="jobs", UserName="job")
    iam.delete_access_key(UserName="job", AccessKeyId=key)
    assert access() == "InvalidAccessKeyId"
    iam.delete_user(UserName="job")
    iam.delete_group(GroupName="jobs")
    s3.put_public_access_block(Bucket="filler", PublicAccessBlockConfiguration={"BlockPublicPolicy": True})
    s3.delete_bucket(Bucket="empty")


def undelete():
    for key, content in BODIES.items():
        top_up()
        s3.delete_object(Bucket="versioned", Key=key, VersionId=s3.head_object(Bucket="versioned", Key=key)["VersionId"])
        assert body("versioned", key) == content
        marker = s3.delete_object(Bucket="versioned", Key=key)["VersionId"]
        assert outcome(s3.get_object, Bucket="versioned", Key=key) == "NoSuchKey"
        s3.delete_object(Bucket="versioned", Key=key, VersionId=marker)
        s3.delete_object_tagging(Bucket="versioned", Key=key)
        assert (body("versioned", key), s3.get_object_tagging(Bucket="versioned", Key=key)["TagSet"]) == (content, [])
    s3.put_bucket_versioning(Bucket="versioned", VersioningConfiguration={"Status": "Suspended"})
    deleted = s3.delete_objects(Bucket="versioned", Delete={"Objects": [{"Key": key} for key in BODIES]})
    assert len(deleted.get("Deleted", [])) == len(BODIES), deleted
    [upload] = s3.list_multipart_uploads(Bucket="versioned")["Uploads"]
    s3.abort_multipart_upload(Bucket="versioned", Key=upload["Key"], UploadId=upload["UploadId"])


def lock():
    top_up()
    place = {"Bucket": "locked", "Key": "large", "VersionId": s3.head_object(Bucket="locked", Key="large")["VersionId"]}
    s3.put_object_legal_hold(**place, LegalHold={"Status": "ON"})
    s3.put_object_retention(**place, Retention={"Mode": "GOVERNANCE", "RetainUntilDate": FUTURE})
    assert outcome(s3.delete_object, **place, BypassGovernanceRetention=True) == "AccessDenied"
    s3.put_object_legal_hold(**place, LegalHold={"Status": "OFF"})
    assert outcome(s3.delete_object, **place) == "AccessDenied"
    assert body("locked", "large") == LARGE


def expire():
    top_up()
    rule = {"Status": "Enabled", "Filter": {}, "Expiration": {"Date": datetime.datetime(2020, 1, 1, tzinfo=datetime.timezone.utc)}}
    s3.put_bucket_lifecycle_configuration(Bucket="expiring", LifecycleConfiguration={"Rules": [rule]})
    until("all objects have expired", lambda: s3.list_objects_v2(Bucket="expiring")["KeyCount"] == 0)


def free():
    # As `aws s3 rm --recursive` does: a delete marker for each object.
    keys = [row["Key"] for page in s3.get_paginator("list_objects_v2").paginate(Bucket="filler") for row in page["Contents"]]
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(lambda key: s3.delete_object(Bucket="filler", Key=key), keys))
    for bucket in ["filler", "versioned", "expiring", "locked"]:
        while rows := versions(bucket):
            objects = [{"Key": row["Key"], "VersionId": row["VersionId"]} for row in rows]
            bypass = {"BypassGovernanceRetention": True} if bucket == "locked" else {}
            result = s3.delete_objects(Bucket=bucket, Delete={"Objects": objects}, **bypass)
            assert "Errors" not in result, result["Errors"][:3]
    until("a large object fits", lambda: outcome(s3.put_object, Bucket="versioned", Key="again", Body=LARGE) == "OK")
    assert body("versioned", "again") == LARGE


globals()[sys.argv[1]]()
