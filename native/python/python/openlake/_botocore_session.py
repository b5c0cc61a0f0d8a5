"""Settings and credentials from botocore. Only a client that needs more than arguments and environment variables imports this."""

import contextlib
from collections.abc import Iterator
from typing import Any

import botocore
import botocore.config
import botocore.session
from botocore.exceptions import BotoCoreError, ClientError

from ._errors import denied, failed


@contextlib.contextmanager
def _reading_configuration() -> Iterator[None]:
    try:
        yield
    except BotoCoreError as error:
        raise ValueError(f"the AWS configuration is invalid: {error}") from error


def _new_session(profile: str | None, overrides: dict[str, str], keys: tuple[str, str, str | None] | None) -> botocore.session.Session:
    with _reading_configuration():
        session = botocore.session.Session(profile=profile)
    # Set on the session, these also apply to its STS requests.
    for name, value in overrides.items():
        session.set_config_variable(name, value)
    if keys is not None:
        session.set_credentials(*keys)
    return session


class BotocoreSession:
    def __init__(self, profile: str | None, overrides: dict[str, str], keys: tuple[str, str, str | None] | None) -> None:
        self._arguments = (profile, overrides, keys)
        self._session = _new_session(*self._arguments)

    def variable(self, name: str) -> Any:
        with _reading_configuration():
            return self._session.get_config_variable(name)

    def endpoint_url(self, region: str) -> str:
        with _reading_configuration():
            config = botocore.config.Config(signature_version=botocore.UNSIGNED)
            return str(self._session.create_client("s3", region_name=region, config=config).meta.endpoint_url)

    def credentials(self) -> tuple[str, str, str | None] | None:
        try:
            credentials = self._session.get_credentials()
            frozen = None if credentials is None else credentials.get_frozen_credentials()
        except ClientError as error:
            code = error.response.get("Error", {}).get("Code", "CredentialsError")
            is_refusal = error.response.get("ResponseMetadata", {}).get("HTTPStatusCode") in (400, 401, 403)
            if is_refusal:
                # botocore would repeat the refusal for some seconds, even after the caller has corrected the token or the role.
                self._session = _new_session(*self._arguments)
            message = f"cannot get credentials: {error}"
            raise (denied(message, code) if is_refusal else failed(message, code)) from error
        except (BotoCoreError, OSError, RuntimeError) as error:
            # A missing token file must not look like a missing object.
            raise failed(f"cannot get credentials: {error}", "CredentialsError") from error
        if frozen is None or frozen.access_key is None or frozen.secret_key is None:
            return None
        return frozen.access_key, frozen.secret_key, frozen.token
