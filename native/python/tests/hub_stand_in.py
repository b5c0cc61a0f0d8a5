"""The part of the Hugging Face Hub's API that a download uses, on loopback. Large files redirect to another port, as to a CDN."""

import hashlib
import json
import re
import threading
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from posixpath import dirname
from urllib.parse import parse_qs, unquote, urlsplit

LFS_SUFFIXES = (".safetensors", ".bin", ".parquet")
PAGE_ENTRIES = 4


@dataclass
class Download:
    name: str
    range: str | None
    token: str | None
    content: bytes
    status: int = 200
    # The connection ends after this many bytes.
    limit: int | None = None
    ignores_range: bool = False


class Hub:
    """One repository, such as "datasets/owner/name". `before` may change a download, and `on_request` gets each path."""

    def __init__(self, repository):
        self.repository, self.commits, self.revisions, self.downloads = repository, {}, {}, []
        self.before = self.after_resolving = self.on_request = lambda *download: None
        self.servers = [ThreadingHTTPServer(("127.0.0.1", 0), Handler) for _ in range(2)]
        self.url, self.cdn_url = (f"http://127.0.0.1:{server.server_port}" for server in self.servers)
        for server in self.servers:
            server.hub, server.handle_error = self, lambda *request: None
            threading.Thread(target=server.serve_forever, args=(0.05,), daemon=True).start()

    def commit(self, files, revision="main"):
        commit = f"{len(self.commits) + 1:040x}"
        self.commits[commit], self.revisions[revision], self.revisions[commit] = files, commit, commit
        return commit

    def close(self):
        for server in self.servers:
            server.shutdown()
            server.server_close()


def entry(name, content):
    described = {"type": "file", "path": name, "size": len(content)}
    if name.endswith(LFS_SUFFIXES):
        return {**described, "oid": "0" * 40, "lfs": {"oid": hashlib.sha256(content).hexdigest(), "size": len(content), "pointerSize": 130}}
    return {**described, "oid": hashlib.sha1(b"blob %d\0" % len(content) + content).hexdigest()}


class Handler(BaseHTTPRequestHandler):
    def log_message(self, *args):
        pass

    def reply(self, status, body=b"", headers=None, limit=None):
        self.send_response(status)
        for name, value in {"Content-Length": len(body), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body[:limit])

    def do_GET(self):
        hub, (_, _, path, query, _) = self.server.hub, urlsplit(self.path)
        hub.on_request(path)
        api = "/api/" + (hub.repository if hub.repository.count("/") == 2 else f"models/{hub.repository}")
        if found := re.fullmatch(f"{api}(?:/revision/([^/]+))?", path):
            if commit := hub.revisions.get(unquote(found[1] or "main")):
                hub.after_resolving()
                return self.reply(200, json.dumps({"id": hub.repository, "sha": commit}).encode())
            return self.reply(404, headers={"X-Error-Code": "RevisionNotFound"})
        if found := re.fullmatch(f"{api}/tree/([^/]+)/?(.*)", path):
            files, folder = hub.commits[hub.revisions[unquote(found[1])]], found[2] and unquote(found[2]) + "/"
            names = [
                name for name in files if name.startswith(folder) and ("recursive=true" in query.lower() or "/" not in name[len(folder) :])
            ]
            if not names:
                return self.reply(404, headers={"X-Error-Code": "EntryNotFound"})
            folders = [{"type": "directory", "path": name, "size": 0, "oid": "0" * 40} for name in sorted({*map(dirname, names)} - {""})]
            start = int(parse_qs(query).get("cursor", [0])[0])
            rest = [*folders, *(entry(name, files[name]) for name in names)][start:]
            link = f'<{hub.url}{path}?{query.partition("&cursor")[0]}&cursor={start + PAGE_ENTRIES}>; rel="next"'
            return self.reply(200, json.dumps(rest[:PAGE_ENTRIES]).encode(), {"Link": link} if len(rest) > PAGE_ENTRIES else {})
        if found := re.fullmatch(f"/{hub.repository}/resolve/([^/]+)/(.+)", path):
            if path.endswith(LFS_SUFFIXES) and self.server is hub.servers[0]:
                return self.reply(302, headers={"Location": hub.cdn_url + path})
            return self.download(hub, unquote(found[2]), hub.commits[hub.revisions[unquote(found[1])]])
        self.reply(401, headers={"X-Error-Code": "RepoNotFound"})

    def download(self, hub, name, files):
        hub.downloads.append(download := Download(name, self.headers["Range"], self.headers["Authorization"], files[name]))
        hub.before(download)
        if download.status != 200:
            self.reply(download.status)
        elif download.range is None or download.ignores_range:
            self.reply(200, download.content, limit=download.limit)
        else:
            first, last = map(int, re.findall(r"\d+", download.range))
            self.reply(
                206, download.content[first : last + 1], {"Content-Range": f"bytes {first}-{last}/{len(files[name])}"}, download.limit
            )
