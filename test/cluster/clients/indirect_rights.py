"""The cases of indirect-rights.test.ts. The argument names one; it has a bucket and a user of its own."""

import json
import re
import sys
import urllib.error
import urllib.request

import boto3
from botocore.config import Config
from botocore.exceptions import ClientError

CASE = sys.argv[1]
BUCKET = CASE.replace("_", "-")
OBJECTS = f"arn:aws:s3:::{BUCKET}/*"
VERSION_2 = Config(signature_version="s3")
VERSION_4 = Config(signature_version="s3v4")
owner, iam = boto3.client("s3"), boto3.client("iam")


def document(*statements):
    return json.dumps({"Version": "2012-10-17", "Statement": statements})


def allow(*actions):
    """Gives the user these actions on everything, and no others."""
    policy = document({"Effect": "Allow", "Action": actions, "Resource": "*"})
    iam.put_user_policy(UserName=CASE, PolicyName="own", PolicyDocument=policy)


def deny(action, condition):
    statement = {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": OBJECTS, "Condition": condition}
    owner.put_bucket_policy(Bucket=BUCKET, Policy=document(statement))


def client_of(service, keys):
    names = {"AccessKeyId": "aws_access_key_id", "SecretAccessKey": "aws_secret_access_key", "SessionToken": "aws_session_token"}
    return boto3.client(service, **{ours: keys[theirs] for theirs, ours in names.items() if theirs in keys})


def expect(code, call, **parameters):
    try:
        call(**parameters)
        seen = "OK"
    except ClientError as error:
        seen = error.response["Error"]["Code"]
    assert seen == code, f"{call.__name__} {parameters}: {seen}, expected {code}"


def send(method, url, body=None, headers=None):
    """The error code of a request by hand, or OK."""
    try:
        urllib.request.urlopen(urllib.request.Request(url, body, headers or {}, method=method)).close()
        return "OK"
    except urllib.error.HTTPError as error:
        return re.search("<Code>(.*)</Code>", error.read().decode())[1]


def post(config, fields=None, headers=None):
    fields = fields or {}
    form = boto3.client("s3", config=config).generate_presigned_post(BUCKET, "k", fields, [{n: v} for n, v in fields.items()])
    parts = [*form["fields"].items(), ("file", "from a form")]
    body = "".join(f'--b\r\nContent-Disposition: form-data; name="{name}"\r\n\r\n{value}\r\n' for name, value in parts) + "--b--\r\n"
    return send("POST", form["url"], body.encode(), {"Content-Type": "multipart/form-data; boundary=b", **(headers or {})})


def url_of(operation, config=VERSION_2, **parameters):
    return boto3.client("s3", config=config).generate_presigned_url(operation, parameters)


def new_buckets():
    owner.put_bucket_ownership_controls(Bucket=BUCKET, OwnershipControls={"Rules": [{"ObjectOwnership": "BucketOwnerPreferred"}]})
    owner.put_bucket_acl(Bucket=BUCKET, ACL="authenticated-read")
    grants = owner.get_bucket_acl(Bucket=BUCKET)["Grants"]
    public = {"ACL": "public-read-write", "ObjectOwnership": "BucketOwnerPreferred"}
    allow("s3:CreateBucket")
    for more in [public, {"ObjectLockEnabledForBucket": True}]:
        expect("AccessDenied", user.create_bucket, Bucket=f"{BUCKET}-new", **more)
    expect("OK", user.create_bucket, Bucket=BUCKET)
    allow("s3:CreateBucket", "s3:PutBucket*")
    expect("OK", user.create_bucket, Bucket=f"{BUCKET}-new", **public)
    expect("BucketAlreadyOwnedByYou", user.create_bucket, Bucket=BUCKET, **public)
    assert owner.get_bucket_acl(Bucket=BUCKET)["Grants"] == grants


def urls_of_version_2():
    buckets = url_of("list_buckets")
    assert send("GET", buckets) == "OK"
    for action in ["Action", "%41ction"]:
        assert send("GET", f"{buckets}&{action}=CreateUser&Version=2010-05-08&UserName=mallory") != "OK"
    expect("NoSuchEntity", iam.get_user, UserName="mallory")
    assert send("PUT", url_of("put_object", Bucket=BUCKET, Key="k") + "&legal-hold") == "InvalidRequest"
    assert send("GET", url_of("list_objects_v2", Bucket=BUCKET, Prefix="k", MaxKeys=1)) == "OK"
    assert send("GET", url_of("list_objects", Bucket=BUCKET) + "&encryption") == "InvalidRequest"


def sessions_in_urls():
    keys = boto3.client("sts").get_session_token()["Credentials"]
    ask = lambda service, operation: send("GET", client_of(service, keys).generate_presigned_url(operation, HttpMethod="GET"))
    assert ask("sts", "get_caller_identity") == "OK"
    assert ask("sts", "get_session_token") == "AccessDenied"
    assert ask("iam", "list_users") == "InvalidClientTokenId"


def written_once():
    deny("s3:PutObject", {"Null": {"s3:if-none-match": "true"}})
    expect("OK", owner.put_object, Bucket=BUCKET, Key="new", IfNoneMatch="*")
    expect("AccessDenied", owner.put_object, Bucket=BUCKET, Key="k", IfNoneMatch="other")
    assert post(VERSION_4, {"if-none-match": "*"}) == "AccessDenied"


def kinds_of_signatures():
    deny("s3:*", {"StringNotEquals": {"s3:signatureversion": "AWS4-HMAC-SHA256"}})
    for config, code in [(VERSION_2, "AccessDenied"), (VERSION_4, "OK")]:
        assert (send("GET", url_of("get_object", config, Bucket=BUCKET, Key="k")), post(config)) == (code, code)
    deny("s3:PutObject", {"StringEquals": {"s3:authType": "POST"}})
    assert post(VERSION_4) == "AccessDenied"
    deny("s3:PutObject", {"Null": {"s3:signatureAge": "true"}})
    assert post(VERSION_4) == "OK"
    deny("s3:PutObject", {"StringNotEquals": {"aws:referer": "ours"}})
    assert (post(VERSION_4, {"referer": "ours"}), post(VERSION_4, headers={"Referer": "ours"})) == ("AccessDenied", "OK")


def copied_tags():
    owner.put_object(Bucket=BUCKET, Key="tagged", Tagging="team=b")
    copy = {"Bucket": BUCKET, "Key": "copy", "CopySource": f"{BUCKET}/tagged"}
    for lacking in [[], ["s3:GetObjectTagging"], ["s3:PutObjectTagging"]]:
        allow("s3:GetObject", "s3:PutObject", *lacking)
        expect("AccessDenied", user.copy_object, **copy)
    allow("s3:GetObject", "s3:PutObject")
    expect("OK", user.copy_object, **{**copy, "CopySource": f"{BUCKET}/k"})
    expect("OK", user.copy_object, **copy, TaggingDirective="REPLACE")
    allow("s3:GetObject*", "s3:PutObject*")
    expect("OK", user.copy_object, **copy)
    deny("s3:PutObject", {"StringNotEquals": {"s3:RequestObjectTag/team": "a"}})
    expect("AccessDenied", user.copy_object, **copy, Tagging="team=a")
    expect("OK", user.copy_object, **copy, Tagging="team=a", TaggingDirective="REPLACE")


def expected_owner():
    account = boto3.client("sts").get_caller_identity()["Account"]
    for call, more in [(owner.get_object, {"Key": "k"}), (owner.list_objects_v2, {})]:
        expect("OK", call, Bucket=BUCKET, ExpectedBucketOwner=account, **more)
        expect("AccessDenied", call, Bucket=BUCKET, ExpectedBucketOwner="000000000001", **more)


def encrypted_by_a_copy():
    itself = {"Bucket": BUCKET, "Key": "k", "CopySource": f"{BUCKET}/k"}
    expect("InvalidRequest", owner.copy_object, **itself)
    rule = {"ApplyServerSideEncryptionByDefault": {"SSEAlgorithm": "AES256"}}
    owner.put_bucket_encryption(Bucket=BUCKET, ServerSideEncryptionConfiguration={"Rules": [rule]})
    expect("OK", owner.copy_object, **itself)
    read = owner.get_object(Bucket=BUCKET, Key="k")
    assert (read["ServerSideEncryption"], read["Body"].read()) == ("AES256", b"content")


def reserved_names():
    allow("s3:*")
    record = ".openlake.key." + iam.list_access_keys(UserName=CASE)["AccessKeyMetadata"][0]["AccessKeyId"]
    status = {"LoggingEnabled": {"TargetBucket": record, "TargetPrefix": ""}}
    for client in [user, owner]:
        expect("InvalidTargetBucketForLogging", client.put_bucket_logging, Bucket=BUCKET, BucketLoggingStatus=status)
        for source in [record, ".openlake.key.NONE"]:
            expect("AccessDenied", client.copy_object, Bucket=BUCKET, Key="copy", CopySource=f"{source}/k")


def fields_of_forms():
    deny("s3:PutObject", {"Null": {"s3:x-amz-copy-source": "true"}})
    assert post(VERSION_4, {"x-amz-copy-source": f"{BUCKET}/k"}) == "AccessDenied"
    deny("s3:PutObject", {"StringEquals": {"s3:RequestObjectTag/team": "a"}})
    for team, code in [("a", "AccessDenied"), ("b", "OK")]:
        tags = f"<Tagging><TagSet><Tag><Key>team</Key><Value>{team}</Value></Tag></TagSet></Tagging>"
        assert post(VERSION_4, {"tagging": tags}) == code
        assert send("PUT", url_of("put_object", Bucket=BUCKET, Key="k", Tagging=f"team={team}"), b"", {"Content-Type": ""}) == code
    expect("OK", owner.put_object_tagging, Bucket=BUCKET, Key="k", Tagging={"TagSet": [{"Key": "team", "Value": "a"}]})
    expect("AccessDenied", owner.copy_object, Bucket=BUCKET, Key="copy", CopySource=f"{BUCKET}/k")


def tags_in_batches():
    condition = {"StringEquals": {"aws:PrincipalTag/team": "a"}}
    statement = {"Effect": "Allow", "Principal": "*", "Action": "s3:DeleteObject", "Resource": OBJECTS, "Condition": condition}
    owner.put_bucket_policy(Bucket=BUCKET, Policy=document(statement))
    for team, errors in [("b", ["AccessDenied"]), ("a", [])]:
        iam.tag_user(UserName=CASE, Tags=[{"Key": "team", "Value": team}])
        result = user.delete_objects(Bucket=BUCKET, Delete={"Objects": [{"Key": "k"}]})
        assert [error["Code"] for error in result.get("Errors", [])] == errors, result


owner.create_bucket(Bucket=BUCKET)
owner.put_object(Bucket=BUCKET, Key="k", Body=b"content")
iam.create_user(UserName=CASE)
user = client_of("s3", iam.create_access_key(UserName=CASE)["AccessKey"])
globals()[CASE]()
