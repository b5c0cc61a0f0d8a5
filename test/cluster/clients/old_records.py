"""Checks the versions, locks, encrypted objects, settings and identities that a released version stored.

Arguments: a step (`replay`, `read` or `change`) and the JSON file of the fixture.
"""

import hashlib
import json
import sys
from pathlib import Path

import boto3
from botocore.exceptions import ClientError

WANTED = json.loads(Path(sys.argv[2]).read_text(encoding="utf-8"))
s3, iam = boto3.client("s3"), boto3.client("iam")
user = boto3.Session(WANTED["user"]["id"], WANTED["user"]["secret"]) if "user" in WANTED else None


def outcome(call, **parameters):
    try:
        call(**parameters)
    except ClientError as error:
        return error.response["Error"]["Code"]
    return "OK"


def reduced(actual, recorded):
    """The reply without the fields that later versions added."""
    if isinstance(actual, dict) and isinstance(recorded, dict):
        return {name: reduced(actual.get(name), value) for name, value in recorded.items()}
    if isinstance(actual, list) and isinstance(recorded, list) and len(actual) == len(recorded):
        return [reduced(*pair) for pair in zip(actual, recorded, strict=True)]
    return actual


def replay():
    for answer in WANTED["answers"]:
        reply = getattr({"s3": s3, "iam": iam}[answer["service"]], answer["call"])(**answer["arguments"])
        if "Body" in reply:
            reply["Body"] = hashlib.sha256(reply["Body"].read()).hexdigest()
        actual = reduced(json.loads(json.dumps(reply, default=str)), answer["reply"])
        assert actual == answer["reply"], f"{answer['call']} {answer['arguments']}: {actual}, expected {answer['reply']}"


def assume_role():
    keys = user.client("sts").assume_role(RoleArn=WANTED["user"]["role"], RoleSessionName="later")["Credentials"]
    return boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"])


def reads(session):
    client = session.client("s3")
    return [outcome(client.get_object, Bucket=bucket, Key=key) for bucket, key in [("settings", "copy"), ("secret", "s10")]]


def read():
    replay()
    assert reads(user) == ["OK", "AccessDenied"]
    assert reads(assume_role()) == ["AccessDenied", "OK"]
    locked = s3.head_object(Bucket="locked", Key="kept")["VersionId"]
    assert outcome(s3.delete_object, Bucket="locked", Key="kept", VersionId=locked, BypassGovernanceRetention=True) == "AccessDenied"
    assert outcome(s3.get_object, Bucket="settings", Key="denied") == "AccessDenied"


def change():
    # A delete marker and its removal move each current version aside and back.
    for bucket, key in [("versions", "k"), ("versions", "parts"), ("versions", "back"), ("locked", "kept")]:
        marker = s3.delete_object(Bucket=bucket, Key=key)["VersionId"]
        s3.delete_object(Bucket=bucket, Key=key, VersionId=marker)
    for bucket, key in [("settings", "copy"), ("secret", "s140000")]:
        tags = s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"]
        s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": [{"Key": "changed", "Value": "yes"}]})
        s3.put_object_tagging(Bucket=bucket, Key=key, Tagging={"TagSet": tags})
    replay()

    # The trust policy names this user, and follows a rename.
    iam.update_user(UserName="reader", NewUserName="renamed")
    assert reads(assume_role()) == ["AccessDenied", "OK"]
    iam.remove_user_from_group(GroupName="readers", UserName="renamed")
    assert reads(user) == ["AccessDenied", "AccessDenied"]
    iam.delete_access_key(UserName="renamed", AccessKeyId=WANTED["user"]["id"])
    assert reads(user) == ["InvalidAccessKeyId", "InvalidAccessKeyId"]


{"replay": replay, "read": read, "change": change}[sys.argv[1]]()
