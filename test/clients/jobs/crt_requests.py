"""Requests of aws-crt's own S3 client: large, small and empty objects, up and down in parallel parts."""

import os

from awscrt.auth import AwsCredentialsProvider
from awscrt.http import HttpHeaders, HttpRequest
from awscrt.io import ClientBootstrap, DefaultHostResolver, EventLoopGroup
from awscrt.s3 import S3Client, S3RequestTlsMode, S3RequestType

loops = EventLoopGroup()
bootstrap = ClientBootstrap(loops, DefaultHostResolver(loops))
credentials = AwsCredentialsProvider.new_default_chain(bootstrap)
scheme, host = os.environ["AWS_ENDPOINT_URL"].split("://")
tls_mode = S3RequestTlsMode.ENABLED if scheme == "https" else S3RequestTlsMode.DISABLED
client = S3Client(bootstrap=bootstrap, region=os.environ["AWS_REGION"], credential_provider=credentials, tls_mode=tls_mode)

for size in (0, 1, 30_000_000):
    path = f"/{os.environ['BUCKET']}/{size}%20bytes"
    body = os.urandom(size)
    with open("up", "wb") as file:
        file.write(body)
    headers = HttpHeaders([("Host", host), ("Content-Length", str(size))])
    put = HttpRequest("PUT", path, headers)
    client.make_request(request=put, type=S3RequestType.PUT_OBJECT, send_filepath="up").finished_future.result(60)
    get = HttpRequest("GET", path, HttpHeaders([("Host", host)]))
    client.make_request(request=get, type=S3RequestType.GET_OBJECT, recv_filepath="down").finished_future.result(60)
    with open("down", "rb") as file:
        assert file.read() == body, size
