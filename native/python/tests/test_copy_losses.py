"""What a copy must not overwrite or delete, and local paths that must not stop or misdirect it."""

import contextlib
import os
import subprocess

import pytest
from test_copy import COMMAND, contents
from test_copy_options import filters, stored

from openlake import _copy


def put(client, prefix, files):
    for name, content in files.items():
        client.put_from(prefix + name, content)
    return prefix


def codes(outcomes):
    return [getattr(outcome, "code", None) for outcome in outcomes if isinstance(outcome, Exception)]


@pytest.mark.parametrize(
    ("link", "rules", "errors"), [("step-1", [], ["UnsafeKey"]), ("step-1", ["-step-1/*"], ["UnsafeKey"]), ("step-2", [], [])]
)
def test_a_link_does_not_lead_one_step_into_another(origin, bucket_url, tmp_path, link, rules, errors):
    steps = {"step-1/w.pt": b"one", "step-2/w.pt": b"two"}
    source = put(origin, f"{bucket_url}/run/", {**steps, "latest/w.pt": b"two"})
    for folder in ("step-1", "step-2"):
        (tmp_path / folder).mkdir()
    (tmp_path / "step-1/w.pt").write_bytes(b"one")
    (tmp_path / "latest").symlink_to(link)
    assert codes(_copy.copy(origin, source, str(tmp_path), False, filters(*rules))) == errors
    assert {name: (tmp_path / name).read_bytes() for name in steps} == steps


@pytest.mark.parametrize(("source", "target"), [("a/", "a/old/"), ("a/old", "a"), ("a/", "a/"), ("a/x", "a/x")])
def test_a_copy_that_would_write_one_of_its_sources_is_refused(origin, bucket_url, source, target):
    files = {"a/x": b"1", "a/old/x": b"2", "a/old/old/x": b"3", "a/y": b"4"}
    put(origin, f"{bucket_url}/", files)
    with pytest.raises(ValueError, match="would overwrite .*/x, which is one of its sources"):
        _copy.copy(origin, f"{bucket_url}/{source}", f"{bucket_url}/{target}", False)
    assert stored(origin, f"{bucket_url}/") == files


def test_a_nested_copy_that_excludes_its_target_can_be_repeated(origin, bucket_url):
    source = put(origin, f"{bucket_url}/a/", {"x": b"1", "backup/x": b"0"})
    for expected in (True, False):
        assert _copy.copy(origin, source, source + "backup/", False, filters("-backup/*")) == [expected]
    assert stored(origin, source) == {"x": b"1", "backup/x": b"1"}


def test_what_cannot_be_listed_fails_alone(origin, bucket_url, tmp_path, monkeypatch):
    def scandir(path, original=os.scandir):
        if str(path).endswith("lost+found"):
            raise PermissionError(path)
        return original(path)

    (tmp_path / "lost+found").mkdir()
    (tmp_path / "loop").symlink_to("loop")
    (tmp_path / "a").write_bytes(b"a")
    monkeypatch.setattr(os, "scandir", scandir)
    assert len(codes(_copy.copy(origin, str(tmp_path), f"{bucket_url}/", False))) == 2
    assert stored(origin, f"{bucket_url}/") == {"a": b"a"}
    assert _copy.copy(origin, str(tmp_path), f"{bucket_url}/", False, filters("-lost+found/*", "-loop")) == [False]


@pytest.mark.parametrize("target", ["- >&-", "/dev/fd/3"])
def test_a_closed_descriptor_is_no_target(origin, bucket_url, target):
    url = origin.put_from(f"{bucket_url}/key", b"data").url
    done = subprocess.run(["sh", "-c", f'exec "$@" {target}', "sh", *COMMAND, url], capture_output=True, text=True)
    assert done.returncode == 1 and "Bad file descriptor" in done.stderr


def test_a_missing_folder_is_named(origin, bucket_url, tmp_path):
    with pytest.raises(FileNotFoundError) as raised:
        origin.download_file(origin.put_from(f"{bucket_url}/key", b"data").url, tmp_path / "missing/file")
    assert raised.value.filename == str(tmp_path / "missing") and not contents(tmp_path)


@pytest.mark.parametrize("proxy", ["s3"], indirect=True)
@pytest.mark.parametrize("reply", [b"", b'<?xml version="1.0"?>\n   '])
def test_a_copy_without_a_result_is_no_success(proxy, proxied, origin, bucket_url, reply):
    def break_off(exchange):
        if "x-amz-copy-source" in exchange.headers:
            exchange.status, exchange.reply = 200, reply

    proxy.before = break_off
    with pytest.raises(OSError, match="MalformedResponse"):
        _copy.copy(proxied, origin.put_from(f"{bucket_url}/key", b"data").url, f"{bucket_url}/copy", False)


@pytest.mark.parametrize(("mode", "size"), [("wb", 1), ("wb", 5 << 20), ("ab", 1)])
def test_a_file_may_only_grow_during_its_upload(origin, bucket_url, tmp_path, mode, size):
    (path := tmp_path / "last.ckpt").write_bytes(b"a" * (5 << 20))
    url, changes = put(origin, f"{bucket_url}/", {"key": b"old"}) + "key", [b"b" * size]

    def change(count):
        if changes:
            with open(path, mode) as file:
                file.write(changes.pop())

    with contextlib.nullcontext() if mode == "ab" else pytest.raises(OSError, match="SourceChanged"):
        origin.upload_file(path, url, progress=change)
    assert origin.get(url) == (path.read_bytes() if mode == "ab" else b"old")


def test_settings_of_another_revision_stay_with_a_warning(origin, bucket_url, tmp_path, capsys):
    source = put(origin, f"{bucket_url}/", dict.fromkeys(["config.json", "generation_config.json", "tokenizer_config.json"], b"{}"))
    (template := tmp_path / "chat_template.jinja").write_bytes(b"newer")
    _copy.copy(origin, source, str(tmp_path), False)
    assert capsys.readouterr().err.endswith(f"copied model: {template}\n") and template.exists()


def test_a_target_without_a_bucket_is_refused(origin, bucket, bucket_url, tmp_path):
    (tmp_path / bucket).mkdir()
    (tmp_path / bucket / "key").write_bytes(b"new")
    done = subprocess.run([*COMMAND, tmp_path, "s3://"], capture_output=True, text=True)
    assert done.returncode == 2 and "expected the name of a bucket" in done.stderr and not list(origin.list(f"{bucket_url}/"))
