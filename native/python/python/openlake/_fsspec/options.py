"""The options of s3fs. Each becomes an argument of the client or a header, is a hint that changes no result, or is refused by name."""

import inspect
import os
import re
import warnings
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
# fsspec.open passes the options of a file to its filesystem, so both accept all of them.
_HINTS = {
    *("asynchronous", "listings_expiry_time", "loop", "max_paths", "skip_instance_cache", "use_listings_cache", "refresh"),
    *("cache_regions", "default_block_size", "default_cache_type", "default_fill_cache", "fixed_upload_size", "local_expiry_check"),
    *("max_concurrency", "max_pool_connections", "tcp_keepalive", "user_agent", "user_agent_appid", "user_agent_extra"),
    *("batch_size", "block_size", "blocksize", "buffering", "cache_options", "cache_type", "chunksize", "fill_cache", "size"),
    *("auto_mkdir", "callback", "create_parents", "exist_ok", "on_error", "encoding", "errors", "newline"),
    *("defaults_mode", "disable_request_compression", "parameter_validation", "request_min_compression_size_bytes"),
    *("request_checksum_calculation", "response_checksum_validation"),
    # Hugging Face datasets passes these options of aiohttp to every filesystem.
    *("requote_redirect_url", "trust_env"),
}
# A parameter of S3, which is capitalized, or an option with a word for checks, encryption, routing, or what is stored or returned.
_BINDING = re.compile(
    r"^[A-Z]|(^|_)(checksums?|consistency|crc\w*|digest|etag|exclusive|expected|hash|if|md5|mode|overwrite|sha\d+|validate|verify"
    r"|(en|de)crypt\w*|kms\w*|sse\w*|ssl|tls|ca|keys?|secret|token|password|username|credentials|anon\w*|aws|profile|session"
    r"|addressing|bucket|client|config|endpoint|headers|host|kwargs|prox(y|ies)|region|requester|s3|storage|transport|url"
    r"|acl|compression|content|control|expires|lock|metadata|tag\w*|end|maxdepth|range|recursive|start|version\w*)(_|$)"
)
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
_SWITCHES = (
    *("preserve_etag", "requester_pays", "session", "version_id"),
    *("use_accelerate_endpoint", "use_dualstack_endpoint", "use_fips_endpoint"),
)


def refuse_others(method: str, options: Mapping[str, Any], known: Collection[str] = ()) -> None:
    """Libraries pass options that their users cannot remove, so an unknown one that binds to nothing is only a warning."""
    for name, value in options.items():
        is_default = value is None or not value and name in _SWITCHES or name == "overwrite" and value is True
        if name in known or name in _HINTS or is_default:
            continue
        # The value may be a key.
        problem = f"{method} does not support the option {name}"
        if _BINDING.search(name):
            raise TypeError(problem + (f", expected one of {', '.join(known)}" if known else ""))
        warnings.warn(f"{problem}, which has no effect", RuntimeWarning, stacklevel=2)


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
    s3 = config.pop("s3", None) or {}
    return {**config, **s3}


def open_client(options: Mapping[str, Any], client_kwargs: Mapping[str, Any], config_kwargs: Mapping[str, Any]) -> Client:
    arguments: dict[str, Any] = {}
    for given, value in (*_from_config(dict(config_kwargs)).items(), *client_kwargs.items(), *options.items()):
        name = "ca_bundle" if given == "verify" and isinstance(value, str | os.PathLike) else _ALIASES.get(given, given)
        if value is None or name in _HINTS or not value and name in (*_SWITCHES, "anonymous"):
            continue
        if arguments.setdefault(name, value) != value:
            raise ValueError(f"{given} is given twice with different values, expected one")
    use_ssl, verify, style = arguments.pop("use_ssl", None), arguments.pop("verify", True), arguments.pop("addressing_style", "auto")
    if unknown := sorted(arguments.keys() - (known := inspect.signature(Client).parameters)):
        raise TypeError(f"the filesystem does not support the option {', '.join(unknown)}, expected one of {', '.join(known)}")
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
