"""One round of rolling-upgrade.test.ts: writes through every node, and checks through every node what all rounds wrote.

Arguments: the number of the round, a file that keeps the state between rounds, and the endpoints.
"""

import json
import sys
from pathlib import Path

import boto3
from botocore.exceptions import ClientError

ROUND, STATE, ENDPOINTS = int(sys.argv[1]), Path(sys.argv[2]), sys.argv[3:]
BUCKET = "upgrade"
state = json.loads(STATE.read_text()) if ROUND > 0 else {"users": [], "objects": []}
NODES = [(boto3.client("s3", endpoint_url=url), boto3.client("iam", endpoint_url=url)) for url in ENDPOINTS]


def content(key):
    return key.encode() * 40_000


def document(statement):
    return json.dumps({"Version": "2012-10-17", "Statement": [statement]})


def access(user, key, bucket=BUCKET):
    """What each node answers to the user's GET."""
    codes = set()
    for url in ENDPOINTS:
        client = boto3.client("s3", endpoint_url=url, aws_access_key_id=user["key"], aws_secret_access_key=user["secret"])
        try:
            client.get_object(Bucket=bucket, Key=key)["Body"].read()
            codes.add("OK")
        except ClientError as error:
            codes.add(error.response["Error"]["Code"])
    return codes


def begin(s3, iam):
    s3.create_bucket(Bucket=BUCKET)
    s3.put_bucket_versioning(Bucket=BUCKET, VersioningConfiguration={"Status": "Enabled"})
    for key in ["open", "denied"]:
        s3.put_object(Bucket=BUCKET, Key=key, Body=b"content")
    iam.create_group(GroupName="readers")
    allow = {"Effect": "Allow", "Action": "s3:GetObject", "Resource": "*"}
    iam.put_group_policy(GroupName="readers", PolicyName="read", PolicyDocument=document(allow))


def create_reader(name, iam, path="/"):
    arn = iam.create_user(UserName=name, Path=path)["User"]["Arn"]
    iam.add_user_to_group(GroupName="readers", UserName=name)
    key = iam.create_access_key(UserName=name)["AccessKey"]
    return {"name": name, "arn": arn, "key": key["AccessKeyId"], "secret": key["SecretAccessKey"], "revoked": False}


def deny(user, s3, bucket=BUCKET):
    statement = {"Effect": "Deny", "Principal": {"AWS": user["arn"]}, "Action": "s3:GetObject", "Resource": f"arn:aws:s3:::{bucket}/denied"}
    s3.put_bucket_policy(Bucket=bucket, Policy=document(statement))


def check_old_policy(s3, iam):
    """A bucket policy of the previous release follows its user once all nodes are upgraded."""
    if ROUND == 0:
        s3.create_bucket(Bucket="old")
        s3.put_object(Bucket="old", Key="denied", Body=b"content")
        state["named"] = create_reader("named", iam, "/old/")
        deny(state["named"], s3, "old")
    if ROUND > len(NODES):
        iam.update_user(UserName="named", NewUserName="renamed")
        assert access(create_reader("named", iam, "/old/"), "denied", "old") == {"OK"}
        assert ":user/old/renamed" in s3.get_bucket_policy(Bucket="old")["Policy"]
    assert access(state["named"], "denied", "old") == {"AccessDenied"}


def write(name, s3, iam, other):
    user = create_reader(name, iam)
    deny(user, s3)
    assert (access(user, "open"), access(user, "denied")) == ({"OK"}, {"AccessDenied"}), name
    state["users"].append(user)

    version = s3.put_object(Bucket=BUCKET, Key=name, Body=content(name), ServerSideEncryption="AES256")["VersionId"]
    s3.put_object_tagging(Bucket=BUCKET, Key=name, Tagging={"TagSet": [{"Key": "name", "Value": name}]})
    marker = s3.delete_object(Bucket=BUCKET, Key=name)["VersionId"]
    other.delete_object(Bucket=BUCKET, Key=name, VersionId=marker)
    s3.put_object(Bucket=BUCKET, Key=name, Body=b"newer")
    state["objects"].append({"Key": name, "VersionId": version})


if ROUND == 0:
    begin(*NODES[0])
else:
    # The oldest valid key is revoked through the node that was upgraded last.
    oldest = next(user for user in state["users"] if not user["revoked"])
    NODES[min(ROUND, len(NODES)) - 1][1].delete_access_key(UserName=oldest["name"], AccessKeyId=oldest["key"])
    oldest["revoked"] = True
for number in [0, len(NODES) - 1]:
    write(f"round-{ROUND}-node-{number}", *NODES[number], NODES[-1 - number][0])
check_old_policy(*NODES[0])

for known in state["users"]:
    assert access(known, "open") == {"InvalidAccessKeyId" if known["revoked"] else "OK"}, known["name"]
for node_s3, node_iam in NODES:
    listed = [user["UserName"] for user in node_iam.list_users()["Users"] if user["Path"] == "/"]
    assert listed == [user["name"] for user in state["users"]]
    for place in state["objects"]:
        assert node_s3.get_object(Bucket=BUCKET, **place)["Body"].read() == content(place["Key"]), place
        assert node_s3.get_object_tagging(Bucket=BUCKET, **place)["TagSet"] == [{"Key": "name", "Value": place["Key"]}], place
STATE.write_text(json.dumps(state))
