"""The arguments of a client, and the settings that they yield together with the AWS environment and configuration files."""

import os
from dataclasses import dataclass, field

from ._aws_session import AwsSession, Credentials
from ._transports import choose, policy_obstacle, trusts_rdma_networks

TRANSPORTS = ("auto", "http", "direct", "verbs", "tcp", "shm")
_MAX_CONCURRENCY = 1024
_MAX_ATTEMPTS = 1000
_MAX_TIMEOUT_SECONDS = 86400


def _check_count(name: str, value: object, limit: int) -> None:
    if value is not None and not (isinstance(value, int) and 1 <= value <= limit):
        raise ValueError(f"{name} is {value!r}, expected an integer from 1 to {limit}")


@dataclass(frozen=True)
class Options:
    """The arguments as given. A pickled client contains them, and of the environment only its endpoint and a refusal of RDMA."""

    transport: str
    rdma_devices: tuple[str, ...]
    endpoint_url: str | None
    region: str | None
    ca_bundle: str | None
    profile: str | None
    aws_access_key_id: str | None
    aws_secret_access_key: str | None = field(repr=False)
    aws_session_token: str | None = field(repr=False)
    anonymous: bool
    concurrency: int | None
    timeout_seconds: float
    max_attempts: int | None
    # Pickles up to release 0.4.0 lack it.
    trust_rdma_networks: bool | None = None
    # Pickles up to release 0.5.0 lack it.
    wait_for_rate_limits: bool = True

    def __post_init__(self) -> None:
        if self.transport not in TRANSPORTS:
            raise ValueError(f"transport is {self.transport!r}, expected one of {', '.join(TRANSPORTS)}")
        if self.anonymous and self.transport not in ("auto", "http"):
            raise ValueError(f"transport is {self.transport!r}, expected auto or http with anonymous=True")
        if (self.aws_access_key_id is None) != (self.aws_secret_access_key is None):
            raise ValueError("only one of aws_access_key_id and aws_secret_access_key is set, expected both or neither")
        if self.aws_access_key_id is None and self.aws_session_token is not None:
            raise ValueError("aws_session_token is set, expected aws_access_key_id and aws_secret_access_key with it")
        if self.anonymous and self.aws_access_key_id is not None:
            raise ValueError("aws_access_key_id is set, expected no credentials with anonymous=True")
        if not isinstance(self.trust_rdma_networks, bool | None):
            raise ValueError(f"trust_rdma_networks is {self.trust_rdma_networks!r}, expected True, False or None")
        if not isinstance(self.wait_for_rate_limits, bool):
            raise ValueError(f"wait_for_rate_limits is {self.wait_for_rate_limits!r}, expected True or False")
        _check_count("concurrency", self.concurrency, _MAX_CONCURRENCY)
        _check_count("max_attempts", self.max_attempts, _MAX_ATTEMPTS)
        if not 0 < self.timeout_seconds <= _MAX_TIMEOUT_SECONDS:
            raise ValueError(f"timeout_seconds is {self.timeout_seconds!r}, expected more than 0 and at most {_MAX_TIMEOUT_SECONDS}")


@dataclass(frozen=True)
class Settings:
    """What the extension module needs."""

    transport: str
    unavailable_transports: dict[str, str]
    lacks_nic: bool
    rdma_devices: tuple[str, ...]
    endpoint_url: str
    region: str
    ca_pem: str | None = field(repr=False)
    virtual_host: bool | None
    upload_checksums: bool
    concurrency: int
    timeout_ms: int
    max_attempts: int
    wait_for_rate_limits: bool


def open_session(options: Options) -> AwsSession:
    overrides, keys = {}, None
    # The AWS CLI reads AWS_REGION, but botocore does not.
    if region := options.region or os.environ.get("AWS_REGION"):
        overrides["region"] = region
    if options.ca_bundle is not None:
        overrides["ca_bundle"] = options.ca_bundle
    if options.aws_access_key_id is not None and options.aws_secret_access_key is not None:
        keys = Credentials(options.aws_access_key_id, options.aws_secret_access_key, options.aws_session_token)
    return AwsSession(options.profile, overrides, keys, options.anonymous)


def resolve(options: Options, session: AwsSession) -> Settings:
    region = session.variable("region") or "us-east-1"
    endpoint_url = options.endpoint_url or session.endpoint_url(region)
    addressing_style = (session.variable("s3") or {}).get("addressing_style")
    max_attempts = options.max_attempts or session.variable("max_attempts") or 10
    _check_count("max_attempts", max_attempts, _MAX_ATTEMPTS)
    obstacle = policy_obstacle(endpoint_url, options.anonymous, trusts_rdma_networks(options.trust_rdma_networks))
    transport, unavailable_transports, lacks_nic = choose(options.transport, obstacle)
    return Settings(
        transport=transport,
        unavailable_transports=unavailable_transports,
        lacks_nic=lacks_nic,
        rdma_devices=options.rdma_devices,
        endpoint_url=endpoint_url,
        region=region,
        ca_pem=_read_ca_bundle(session.variable("ca_bundle")) if endpoint_url.startswith("https:") else None,
        virtual_host={"virtual": True, "path": False}.get(str(addressing_style)),
        upload_checksums=str(session.variable("request_checksum_calculation")).lower() != "when_required",
        concurrency=options.concurrency or min(32, max(8, 2 * (os.cpu_count() or 1))),
        timeout_ms=max(1, round(options.timeout_seconds * 1000)),
        max_attempts=max_attempts,
        wait_for_rate_limits=options.wait_for_rate_limits,
    )


def _default_ca_path() -> str:
    import ssl

    if path := ssl.get_default_verify_paths().cafile:
        return path
    from botocore.httpsession import get_cert_path

    return str(get_cert_path(True))


def _read_ca_bundle(configured: str | None) -> str:
    path = configured or os.environ.get("REQUESTS_CA_BUNDLE") or _default_ca_path()
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError as error:
        raise ValueError(f"ca_bundle is {path!r}, expected a readable PEM file ({error.strerror})") from error
