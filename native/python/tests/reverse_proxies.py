"""The real nginx, HAProxy and Caddy, each with a port for every upstream server."""

import contextlib
import os
import shutil
import socket
import subprocess
from pathlib import Path

from local_cluster import wait_until

PATH = os.pathsep.join([os.environ.get("OPENLAKE_TEST_PROXIES", ""), os.environ["PATH"], "/usr/sbin"])


def nginx(folder: Path, routes, options="gzip on; gzip_types *; gzip_proxied any;"):
    """By default it buffers both directions, and speaks to its upstream without keep-alive."""
    temporary = "".join(f"{kind}_temp_path {folder}/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    servers = "".join(
        f"server {{ listen 127.0.0.1:{port}; location / {{ proxy_pass http://{upstream}; proxy_set_header Host $http_host; }} }}"
        for port, upstream in routes
    )
    http = f"http {{ access_log off; client_max_body_size 0; {options} {temporary} {servers} }}"
    # Without a master process it keeps its user, but still looks up this one.
    (folder / "config").write_text(f"daemon off; master_process off; user root; pid {folder}/pid; events {{}} {http}")
    return ["nginx", "-e", "stderr", "-c", folder / "config"]


def streaming_nginx(folder: Path, routes):
    return nginx(folder, routes, "proxy_http_version 1.1; proxy_request_buffering off; proxy_buffering off; keepalive_requests 1;")


def haproxy(folder: Path, routes):
    lines = ["global", "maxconn 200", "defaults", "mode http", "timeout connect 1h", "timeout client 1h", "timeout server 1h"]
    for port, upstream in routes:
        lines += [f"listen port-{port}", f"bind 127.0.0.1:{port}", "compression algo gzip", f"server upstream {upstream}"]
    (folder / "config").write_text("\n".join(lines) + "\n")
    return ["haproxy", "-db", "-f", folder / "config"]


def caddy(folder: Path, routes):
    sites = "".join(f"http://:{port} {{\nbind 127.0.0.1\nencode gzip\nreverse_proxy {upstream}\n}}\n" for port, upstream in routes)
    (folder / "config").write_text(f"{{\nadmin off\nauto_https off\n}}\n{sites}")
    return ["caddy", "run", "--adapter", "caddyfile", "--config", folder / "config"]


@contextlib.contextmanager
def running(configure, folder: Path, upstreams):
    """Yields the URL that leads to each upstream address."""
    with contextlib.ExitStack() as stack:
        ports = [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in upstreams]
    name, *arguments = configure(folder, list(zip(ports, upstreams, strict=True)))
    program = shutil.which(name, path=PATH)
    assert program, f"{name} is not installed; `npm test -- native/python/tests/test_reverse_proxies.py` installs it"

    def listens(port):
        assert process.poll() is None, f"{name} has exited"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", port)) == 0

    with subprocess.Popen([program, *arguments], env={"HOME": str(folder), "PATH": PATH}) as process:
        try:
            wait_until(f"{name} to listen", lambda: all(map(listens, ports)))
            yield [f"http://127.0.0.1:{port}" for port in ports]
        finally:
            process.kill()
