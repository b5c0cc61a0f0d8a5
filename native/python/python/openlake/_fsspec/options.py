"""The options of s3fs. Each becomes an argument of the client or a header, is a hint that changes no result, or is refused by name."""

import os
import re
from collections.abc import Collection, Mapping
from datetime import datetime, timezone
from email.utils import format_datetime
from typing import Any

import botocore

from .._client import Client

_ALIASES = {
    "anon": "anonymous",
    "key": "aws_access_key_id",
    "password": "aws_secret_access_key",
    "region_name": "region",
    "secret": "aws_secret_access_key",
    "token": "aws_session_token",
    "username": "aws_access_key_id",
}
_FILESYSTEM_HINTS = {
    *("asynchronous", "listings_expiry_time", "loop", "max_paths", "skip_instance_cache", "use_listings_cache"),
    *("cache_regions", "default_block_size", "default_cache_type", "default_fill_cache", "fixed_upload_size", "local_expiry_check"),
    *("max_concurrency", "max_pool_connections", "tcp_keepalive", "user_agent_extra"),
    # Hugging Face datasets passes these options of aiohttp to every filesystem.
    *("requote_redirect_url", "trust_env"),
}
HINTS = {
    *("batch_size", "block_size", "blocksize", "cache_options", "cache_type", "chunksize", "fill_cache", "max_concurrency", "refresh"),
    *("size", "encoding", "errors", "newline"),
}
# The parameters of PutObject that apply equally to an upload in parts.
HEADERS = {
    "ACL": "x-amz-acl",
    "acl": "x-amz-acl",
    "BucketKeyEnabled": "x-amz-server-side-encryption-bucket-key-enabled",
    "CacheControl": "cache-control",
    "ContentDisposition": "content-disposition",
    "ContentEncoding": "content-encoding",
    "ContentLanguage": "content-language",
    "ContentType": "content-type",
    "Expires": "expires",
    "GrantFullControl": "x-amz-grant-full-control",
    "GrantRead": "x-amz-grant-read",
    "GrantReadACP": "x-amz-grant-read-acp",
    "GrantWriteACP": "x-amz-grant-write-acp",
    "IfMatch": "if-match",
    "IfNoneMatch": "if-none-match",
    "Metadata": "x-amz-meta-",
    "ObjectLockLegalHoldStatus": "x-amz-object-lock-legal-hold",
    "ObjectLockMode": "x-amz-object-lock-mode",
    "ObjectLockRetainUntilDate": "x-amz-object-lock-retain-until-date",
    "ServerSideEncryption": "x-amz-server-side-encryption",
    "SSEKMSEncryptionContext": "x-amz-server-side-encryption-context",
    "SSEKMSKeyId": "x-amz-server-side-encryption-aws-kms-key-id",
    "StorageClass": "x-amz-storage-class",
    "Tagging": "x-amz-tagging",
    "WebsiteRedirectLocation": "x-amz-website-redirect-location",
}
COPY_HEADERS = {**HEADERS, "MetadataDirective": "x-amz-metadata-directive", "TaggingDirective": "x-amz-tagging-directive"}
# Only their defaults are supported.
_SWITCHES = ("preserve_etag", "requester_pays", "session", "version_id")


def refuse_others(method: str, options: Mapping[str, Any], known: Collection[str] = ()) -> None:
    for name, value in options.items():
        if name not in known and name not in HINTS and (value or name not in _SWITCHES):
            # The value may be a key.
            raise TypeError(f"{method} does not support the option {name}" + (f", expected one of {', '.join(known)}" if known else ""))


def require_choice(name: str, value: object, *choices: object) -> None:
    if value not in choices:
        raise ValueError(f"{name} is {value!r}, expected {' or '.join(map(repr, choices))}")


def metadata_headers(metadata: object) -> dict[str, str]:
    if not isinstance(metadata, Mapping) or not all(isinstance(text, str) and text.isascii() for pair in metadata.items() for text in pair):
        raise ValueError(f"Metadata is {metadata!r}, expected a dict of ASCII strings")
    return {f"x-amz-meta-{name.lower()}": value for name, value in metadata.items()}


def _text_of(name: str, value: object) -> str:
    if isinstance(value, datetime):
        moment = value.astimezone(timezone.utc) if value.tzinfo else value.replace(tzinfo=timezone.utc)
        return format_datetime(moment, usegmt=True) if name == "Expires" else moment.isoformat().replace("+00:00", "Z")
    if name == "BucketKeyEnabled":
        return str(value).lower()
    if not isinstance(value, str):
        raise ValueError(f"{name} is {value!r}, expected a string")
    if name == "IfNoneMatch":
        require_choice(name, value, "*")
    if name.endswith("Directive"):
        require_choice(name, value, "COPY", "REPLACE")
    return value


def headers_of(method: str, options: Mapping[str, Any], known: Mapping[str, str] = HEADERS) -> dict[str, str]:
    given = dict(options)
    given = {**(given.pop("s3_additional_kwargs", None) or {}), **given}
    refuse_others(method, given, known)
    headers: dict[str, str] = {}
    for name, value in given.items():
        if name in known and value is not None and (name, value) != ("acl", False):
            headers |= metadata_headers(value) if name == "Metadata" else {known[name]: _text_of(name, value)}
    return headers


def _from_config(config: dict[str, Any]) -> dict[str, Any]:
    """Translates the arguments of botocore's Config. Others stay, and are refused with the unknown options."""
    if timeouts := [seconds for name in ("connect_timeout", "read_timeout") if (seconds := config.pop(name, None)) is not None]:
        config["timeout_seconds"] = max(timeouts)
    retries = dict(config.pop("retries", None) or {})
    refuse_others("retries", retries, ("max_attempts", "mode", "total_max_attempts"))
    if "total_max_attempts" in retries or "max_attempts" in retries:
        config["max_attempts"] = retries.get("total_max_attempts") or retries["max_attempts"] + 1
    if (signature := config.pop("signature_version", None)) is botocore.UNSIGNED:
        config["anonymous"] = True
    elif signature is not None:
        require_choice("signature_version", signature, "s3v4", "v4")
    s3 = dict(config.pop("s3", None) or {})
    refuse_others("s3 in config_kwargs", s3, ("addressing_style",))
    return config | s3


def open_client(options: Mapping[str, Any], client_kwargs: Mapping[str, Any], config_kwargs: Mapping[str, Any]) -> Client:
    arguments: dict[str, Any] = {}
    for given, value in (*_from_config(dict(config_kwargs)).items(), *client_kwargs.items(), *options.items()):
        name = "ca_bundle" if given == "verify" and isinstance(value, str | os.PathLike) else _ALIASES.get(given, given)
        if value is None or name in _FILESYSTEM_HINTS or not value and name in (*_SWITCHES, "anonymous"):
            continue
        if arguments.setdefault(name, value) != value:
            raise ValueError(f"{given} is given twice with different values, expected one")
    use_ssl, verify, style = arguments.pop("use_ssl", None), arguments.pop("verify", True), arguments.pop("addressing_style", "auto")
    client = Client(**arguments)
    settings = client._engine().settings
    endpoint, is_tls = settings.endpoint_url, settings.endpoint_url.startswith("https:")
    if use_ssl is not None and bool(use_ssl) != is_tls:
        raise ValueError(f"use_ssl is {use_ssl!r}, expected {is_tls} with the endpoint {endpoint}")
    if not verify and is_tls:
        raise ValueError(f"verify is {verify!r}, expected True or the path of a CA bundle")
    actual = "virtual" if is_virtual_hosted(client) else "path"
    if style not in ("auto", actual):
        raise ValueError(f"addressing_style is {style!r}, expected {actual!r}: set another one in the AWS configuration file")
    return client


def is_virtual_hosted(client: Client) -> bool:
    settings = client._engine().settings
    is_amazon_s3 = re.match(r"https?://s3[.-](?!.*\.elb\.)([\w.-]+\.)?amazonaws\.com", settings.endpoint_url) is not None
    return is_amazon_s3 if settings.virtual_host is None else settings.virtual_host
