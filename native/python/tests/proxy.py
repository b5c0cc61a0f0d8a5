"""An HTTP proxy in front of a real cluster, which records requests and injects faults."""

import contextlib
import http.client
import json
import select
import ssl
import threading
from dataclasses import dataclass, field
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit


@dataclass
class Exchange:
    method: str
    path: str
    headers: dict
    body: bytes
    status: int | None = None
    reply: bytes = b""
    reply_headers: dict = field(default_factory=dict)
    truncated: bool = False
    # A chunked body begins in the same TCP segment as its head, although that expects 100 Continue.
    is_eager: bool = False
    # Statuses that precede the reply, and bytes that follow it.
    interim: tuple = ()
    excess: bytes = b""
    # Or "chunked", "close" (with a length), "until-close" and "HTTP/1.0".
    framing: str = "length"


def flip_middle_bit(data):
    changed = bytearray(data)
    changed[len(data) // 2] ^= 1
    return bytes(changed)


def send_request(upstream, exchange):
    """A node issues a shard map only if it reads the head without a part of the body, so that must not depend on scheduling."""
    if "transfer-encoding" not in exchange.headers:
        upstream.request(exchange.method, exchange.path, exchange.body or None, exchange.headers)
        return
    upstream.connect()
    encoded = []
    upstream.send = encoded.append
    upstream.request(exchange.method, exchange.path, [exchange.body], exchange.headers, encode_chunked=True)
    if "expect" in exchange.headers and not exchange.is_eager:
        upstream.sock.sendall(encoded.pop(0))
        select.select([upstream.sock], [], [])
    upstream.sock.sendall(b"".join(encoded))


def forward(address, exchange):
    upstream = http.client.HTTPConnection(address)
    try:
        # A node may refuse a request without reading its body.
        with contextlib.suppress(ConnectionError):
            send_request(upstream, exchange)
        response = upstream.getresponse()
        exchange.status, exchange.reply = response.status, response.read()
        exchange.reply_headers = {name.lower(): value for name, value in response.getheaders()}
    finally:
        upstream.close()


class Proxy(ThreadingHTTPServer):
    """As "s3" it hides OpenLake's extensions. As "openlake" it lists only `nodes`, so that requests keep passing through it.

    `before` may change an exchange, or answer it by setting its status. `after` may change the reply. `description` replaces
    fields of the cluster's description. `reframe` may change how any reply is sent, including that one. `expectation` is the status for
    `Expect: 100-continue`, or None to wait for the body in silence. With the paths of a `certificate` and its key, it serves HTTPS.
    """

    request_queue_size = 128

    def __init__(self, upstream, product, certificate=None, host="127.0.0.1"):
        super().__init__((host, 0), Handler)
        self.upstream = urlsplit(upstream).netloc
        self.product = product
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(*certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True)
        self.url = f"{'https' if certificate else 'http'}://{host}:{self.server_port}"
        self.nodes = []
        self.description = {}
        self.exchanges = []
        self.discovery_status = 200
        self.expectation = 100
        self.expectations = 0
        self.before = self.after = self.reframe = lambda exchange: None
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def handle_error(self, request, client_address):
        """The client resets connections on purpose."""


class Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *args):
        pass

    def handle_expect_100(self):
        self.server.expectations += 1
        if self.server.expectation == 100:
            return super().handle_expect_100()
        if self.server.expectation is not None:
            self.send_error(self.server.expectation)
        return self.server.expectation is None

    def read_body(self):
        if "transfer-encoding" not in self.headers:
            return self.rfile.read(int(self.headers.get("content-length", 0)))
        chunks = []
        while size := int(self.rfile.readline(), 16):
            chunks.append(self.rfile.read(size + 2)[:-2])
        self.rfile.readline()
        return b"".join(chunks)

    def serve(self):
        proxy, body = self.server, self.read_body()
        exchange = Exchange(self.command, self.path, {name.lower(): value for name, value in self.headers.items()}, body)
        if not self.path.startswith("/?openlake"):
            proxy.exchanges.append(exchange)
            proxy.before(exchange)
            if exchange.status is None:
                forward(proxy.upstream, exchange)
            proxy.after(exchange)
        elif proxy.discovery_status != 200:
            exchange.status = proxy.discovery_status
        elif proxy.product == "openlake":
            forward(proxy.upstream, exchange)
            if exchange.status == 200:
                exchange.reply = json.dumps({**json.loads(exchange.reply), "nodes": proxy.nodes, **proxy.description}).encode()
        else:
            exchange.status, exchange.reply = 200, b"<ListAllMyBucketsResult/>"
        proxy.reframe(exchange)
        self.send_reply(exchange)

    def send_reply(self, exchange):
        headers, body, framing = exchange.reply_headers, exchange.reply, exchange.framing
        headers.pop("transfer-encoding", None)
        if framing not in ("length", "close"):
            headers.pop("content-length", None)
        elif self.command != "HEAD":
            headers["content-length"] = len(body)
        if framing == "chunked" and self.command != "HEAD" and exchange.status not in (204, 304):
            headers["transfer-encoding"] = "chunked"
            chunks = (body[start : start + 70_001] for start in range(0, len(body), 70_001))
            body = b"".join(b"%x;note\r\n%b\r\n" % (len(chunk), chunk) for chunk in chunks) + b"0\r\nserver-timing: total\r\n\r\n"
        if framing in ("close", "until-close"):
            headers["connection"] = "close"
        if framing == "HTTP/1.0":
            self.protocol_version, self.close_connection = framing, True
        for status in exchange.interim:
            self.send_response_only(status)
            self.end_headers()
        self.send_response_only(exchange.status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body[: len(body) // 2] if exchange.truncated else body + exchange.excess)
        self.close_connection |= exchange.truncated

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve
