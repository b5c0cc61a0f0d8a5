"""What a copy selects, keeps and deletes: filters, dry runs, metadata, and models in a local folder."""

import json
import os
import random
import shlex

import pytest
from examples import example
from test_copy import contents, cp

from openlake import _copy, _server_copy
from openlake._cp.source import Filter, is_selected

SHARDS, INDEX, SINGLE = [f"model-{number}-of-2.safetensors" for number in (1, 2)], "model.safetensors.index.json", "model.safetensors"


def weights(tag):
    header = json.dumps({"w": {"dtype": "U8", "shape": [len(tag)], "data_offsets": [0, len(tag)]}}).encode()
    return len(header).to_bytes(8, "little") + header + tag


def sharded(tag):
    index = json.dumps({"weight_map": dict(zip("ab", SHARDS, strict=True))}).encode()
    return {"config.json": b"{}", INDEX: index, **dict.fromkeys(SHARDS, weights(tag))}


def filters(*rules):
    return _copy.Options([Filter(rule[0] == "+", rule[1:]) for rule in rules])


@pytest.fixture
def store(origin, bucket_url):
    def put(folder, files):
        for name, content in files.items():
            origin.put_from(f"{bucket_url}/{folder}/{name}", content)
        return f"{bucket_url}/{folder}/"

    return put


def stored(client, prefix):
    return {info.url[len(prefix) :]: client.get(info.url) for info in client.list(prefix)}


@pytest.mark.parametrize(
    ("rules", "expected"),
    [
        (["+*.txt"], "a.txt d/b.txt d/c.md A.TXT"),
        (["-*", "+*.txt"], "a.txt d/b.txt"),
        (["+*.txt", "-*"], ""),
        (["-d", "-b.txt"], "a.txt d/b.txt d/c.md A.TXT"),
        (["-d/*", "+d/[bx].???"], "a.txt d/b.txt A.TXT"),
        (["-/root/d/*"], "a.txt A.TXT"),
    ],
)
def test_filters_follow_the_rules_of_the_aws_cli(rules, expected):
    names = ["a.txt", "d/b.txt", "d/c.md", "A.TXT"]
    assert [name for name in names if is_selected(filters(*rules).filters, name, "/root")] == expected.split()


def test_the_example_with_filters_and_its_dry_run(store, bucket, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    words = shlex.split(example("Filters", "sh", bucket))[4:]
    store("models/llama", {"config.json": b"{}", "deep/a.json": b"[]", "notes.md": b"text"})
    status, output = cp(*words, "--dryrun", "--recursive")
    assert (status, output.splitlines()[-1], os.listdir()) == (0, "(dryrun) 2 to copy, 0 already there, 0 failed", [])
    assert f"(dryrun) copy: {words[0]}deep/a.json to {words[1]}/deep/a.json" in output.splitlines()
    assert cp(*words) == (0, "2 copied, 0 already there, 0 failed") and contents(tmp_path / words[1]).keys() == {
        "config.json",
        "deep/a.json",
    }


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_a_dry_run_names_what_it_would_change_and_only_reads(store, proxy, proxied, tmp_path, capsys):
    source, target = store("new", sharded(b"new")), store("old", {"config.json": b"[]", SINGLE: weights(b"old")})
    _copy.copy(proxied, target, str(tmp_path), False)
    (tmp_path / f".openlake-{'0' * 32}.partial").touch()
    os.utime(tmp_path / f".openlake-{'0' * 32}.partial", (0, 0))
    before = contents(tmp_path)
    for place in (target, f"{tmp_path}/"):
        assert _copy.copy(proxied, source, place, False, _copy.Options(is_dry_run=True, replace=True)) == [True] * 4
        lines = capsys.readouterr().out.splitlines()
        assert lines[:2] == [f"(dryrun) delete: {place}{name}" for name in ("config.json", SINGLE)]
    assert {exchange.method for exchange in proxy.exchanges} == {"GET", "HEAD"} and contents(tmp_path) == before


def test_a_checkpoint_is_not_completed_without_its_excluded_data(store, origin, bucket_url):
    source, target = store("step", {".metadata": b"m", "0.distcp": b"0", "1.distcp": b"1", "log": b"l"}), f"{bucket_url}/copy/"
    with pytest.raises(OSError, match="lacks 1.distcp, which a filter excludes"):
        _copy.copy(origin, source, target, False, filters("-1*"))
    assert _copy.copy(origin, source, target, False, filters("-1*", "-.metadata")) == [True, True]
    assert _copy.copy(origin, source, target, False, filters("-0*", "-log")) == [True, True]


def test_a_copy_between_prefixes_keeps_headers_and_is_not_repeated(origin, s3, bucket, bucket_url, monkeypatch):
    fields = {"ContentType": "text/html", "ContentEncoding": "gzip", "CacheControl": "no-cache", "Metadata": {"owner": "me"}}
    s3.put_object(Bucket=bucket, Key="a/small", Body=b"data", Tagging="keep=yes", **fields)
    # Its copy has another ETag, and it has no CRC-64.
    upload = {"Bucket": bucket, "Key": "a/parts"}
    upload["UploadId"] = s3.create_multipart_upload(**upload, Tagging="keep=yes", **fields)["UploadId"]
    bodies = enumerate((random.Random(1).randbytes(5 << 20), b"end"), 1)
    parts = [{"PartNumber": number, "ETag": s3.upload_part(**upload, PartNumber=number, Body=body)["ETag"]} for number, body in bodies]
    s3.complete_multipart_upload(**upload, MultipartUpload={"Parts": parts})
    origin.put_from(f"{bucket_url}/b/small", b"data")
    for folder, single_bytes in (("b", 5 << 30), ("c", 1 << 20)):
        monkeypatch.setattr(_server_copy, "_SINGLE_BYTES", single_bytes)
        for expected in (True, False):
            assert _copy.copy(origin, f"{bucket_url}/a/", f"{bucket_url}/{folder}/", False) == [expected] * 2
        for key in (f"{folder}/small", f"{folder}/parts"):
            assert fields.items() <= s3.head_object(Bucket=bucket, Key=key).items()
            assert s3.get_object_tagging(Bucket=bucket, Key=key)["TagSet"] == [{"Key": "keep", "Value": "yes"}]


@pytest.mark.parametrize("removed", [{"ContentEncoding": "gzip"}, {"Metadata": {"owner": "me"}}, {"Tagging": "public=yes"}])
def test_a_copy_drops_what_its_source_has_lost(origin, s3, bucket, bucket_url, removed):
    for fields, expected in ((removed, True), ({}, True), ({}, False)):
        s3.put_object(Bucket=bucket, Key="a/key", Body=b"data", **fields)
        assert _copy.copy(origin, f"{bucket_url}/a/", f"{bucket_url}/b/", False) == [expected]


def test_an_upload_gets_the_content_type_of_its_extension(origin, s3, bucket, bucket_url, tmp_path):
    types = {"page.html": "text/html", "large.json": "application/json", "plain": "binary/octet-stream"}
    for name in types:
        (tmp_path / name).write_bytes(bytes(13 << 20 if name == "large.json" else 1))
    _copy.copy(origin, str(tmp_path), f"{bucket_url}/", False)
    assert {name: s3.head_object(Bucket=bucket, Key=name)["ContentType"] for name in types} == types


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_a_file_that_is_too_large_for_a_proxy_does_not_stop_the_others(proxy, proxied, bucket_url, tmp_path):
    def limit(exchange):
        if len(exchange.body) > 1000:
            exchange.status, exchange.reply = 413, b"<html>Request Entity Too Large</html>"

    (tmp_path / "large").write_bytes(bytes(2000))
    (tmp_path / "config.json").write_bytes(b"{}")
    proxy.before = limit
    refused, copied = _copy.copy(proxied, str(tmp_path), f"{bucket_url}/", False)
    assert (refused.code, copied) == ("HttpError", True)


def test_a_copy_that_a_cache_declines_fails(origin, store, declining_url):
    with pytest.raises(OSError, match="WriteDeclined"):
        _copy.copy(origin, store("a", {"large": bytes(2 << 20)}), declining_url, False)


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
def test_a_copy_that_is_denied_with_its_tags_is_made_without_them(proxy, proxied, s3, bucket, bucket_url, capsys):
    def deny(exchange):
        if "x-amz-copy-source" in exchange.headers and "x-amz-tagging-directive" not in exchange.headers:
            exchange.status, exchange.reply = 403, b"<Error><Code>AccessDenied</Code></Error>"

    s3.put_object(Bucket=bucket, Key="a/key", Body=b"data", Tagging="keep=yes", ContentType="text/html")
    proxy.before = deny
    assert _copy.copy(proxied, f"{bucket_url}/a/", f"{bucket_url}/b/", False) == [True] and "without its tags" in capsys.readouterr().err
    assert s3.head_object(Bucket=bucket, Key="b/key")["ContentType"] == "text/html"


def test_a_dry_run_needs_the_bucket(store, bucket_url):
    status, output = cp(store("a", {"key": b"data"}), f"{bucket_url}-missing/", "--dryrun")
    assert status == 1 and "NoSuchBucket" in output
