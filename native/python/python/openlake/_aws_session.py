"""The AWS configuration, with botocore's precedence.

botocore is the last resort, because it triples the CPU time of a program that sends one request (docs/internals/decisions/0001).
"""

import os
from collections.abc import Callable
from typing import TYPE_CHECKING, Any, NamedTuple

if TYPE_CHECKING:
    from ._botocore_session import BotocoreSession

_FILES = {"AWS_CONFIG_FILE": "~/.aws/config", "AWS_SHARED_CREDENTIALS_FILE": "~/.aws/credentials"}
# By botocore's name of a setting: its environment variable, and its conversion. Only a file can set `s3.addressing_style`.
_VARIABLES: dict[str, tuple[str, Callable[[str], object]]] = {
    "ca_bundle": ("AWS_CA_BUNDLE", str),
    "ignore_configured_endpoint_urls": ("AWS_IGNORE_CONFIGURED_ENDPOINT_URLS", lambda text: text.lower() == "true"),
    "max_attempts": ("AWS_MAX_ATTEMPTS", int),
    "region": ("AWS_DEFAULT_REGION", str),
    "request_checksum_calculation": ("AWS_REQUEST_CHECKSUM_CALCULATION", str),
}


class Credentials(NamedTuple):
    access_key: str
    secret_key: str
    token: str | None

    def __repr__(self) -> str:
        return f"Credentials(access_key={self.access_key!r})"


def _has_profiles() -> bool:
    """Whether a profile is named, or a file may define the default one."""
    if "AWS_PROFILE" in os.environ or "AWS_DEFAULT_PROFILE" in os.environ:
        return True
    paths = (os.path.expanduser(os.path.expandvars(os.environ.get(name, default))) for name, default in _FILES.items())
    return any(map(os.path.isfile, paths))


def _permanent_keys_in_environment() -> Credentials | None:
    access_key, secret_key = os.environ.get("AWS_ACCESS_KEY_ID"), os.environ.get("AWS_SECRET_ACCESS_KEY")
    if not access_key or not secret_key or os.environ.get("AWS_CREDENTIAL_EXPIRATION"):
        return None
    return Credentials(access_key, secret_key, os.environ.get("AWS_SECURITY_TOKEN") or os.environ.get("AWS_SESSION_TOKEN") or None)


class AwsSession:
    """`overrides` are settings from arguments, by botocore's names. An anonymous client needs no credentials."""

    def __init__(self, profile: str | None, overrides: dict[str, str], keys: Credentials | None, is_anonymous: bool) -> None:
        self._profile, self._overrides, self._keys = profile, overrides, keys
        self._opened: BotocoreSession | None = None
        if profile is not None or _has_profiles() or not (is_anonymous or keys or _permanent_keys_in_environment()):
            self._botocore()

    def _botocore(self) -> "BotocoreSession":
        if self._opened is None:
            from ._botocore_session import BotocoreSession

            self._opened = BotocoreSession(self._profile, self._overrides, self._keys)
        return self._opened

    def variable(self, name: str) -> Any:
        if name == "max_attempts" and (text := os.environ.get("AWS_MAX_ATTEMPTS")) is not None:
            try:
                return int(text)
            except ValueError:
                raise ValueError(f"AWS_MAX_ATTEMPTS is {text!r}, expected an integer") from None
        if self._opened is not None:
            return self._opened.variable(name)
        if name in self._overrides or name == "s3":
            return self._overrides.get(name)
        variable, convert = _VARIABLES[name]
        return convert(os.environ[variable]) if variable in os.environ else None

    def endpoint_url(self, region: str) -> str:
        # These variables take precedence in botocore too. Creating a client to ask it loads the whole S3 model.
        url = os.environ.get("AWS_ENDPOINT_URL_S3") or os.environ.get("AWS_ENDPOINT_URL")
        if url and not self.variable("ignore_configured_endpoint_urls"):
            return url
        return self._botocore().endpoint_url(region)

    def credentials(self) -> Credentials | None:
        """Like botocore, it reads the keys in the environment at the first call, and keeps them."""
        if self._opened is None and self._keys is None:
            self._keys = _permanent_keys_in_environment()
        if self._keys is not None:
            return self._keys
        found = self._botocore().credentials()
        return None if found is None else Credentials(*found)
