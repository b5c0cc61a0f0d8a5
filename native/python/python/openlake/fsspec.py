"""The filesystem behind `openlake://BUCKET/KEY`, for pandas, Hugging Face datasets and other users of fsspec."""

from typing import Any

from ._fsspec.attributes import Attributes
from ._fsspec.lookup import VERSION_MARK
from ._fsspec.options import headers_of, open_client


class OpenLakeFileSystem(Attributes):
    """A filesystem with the methods and options of s3fs. It caches no listings, and refuses an option that it cannot apply.

    Args:
        client_kwargs: As in s3fs: `endpoint_url`, `region_name`, `verify` and credentials.
        config_kwargs: As in s3fs: `connect_timeout`, `read_timeout`, `retries` and `signature_version`.
        s3_additional_kwargs: Parameters of PutObject for every write, such as `ServerSideEncryption`.
        version_aware: Whether a path may end in `?versionId=ID`, and listings have version IDs.
        **options: The arguments of `openlake.Client`, and `key`, `secret`, `token`, `anon` and `use_ssl` of s3fs.

    Raises:
        TypeError: An option is not supported.
        ValueError: An option has a value that is not supported.
    """

    protocol: tuple[str, ...] = ("openlake", "s3", "s3a")

    def __init__(
        self,
        client_kwargs: dict[str, Any] | None = None,
        *,
        config_kwargs: dict[str, Any] | None = None,
        s3_additional_kwargs: dict[str, Any] | None = None,
        version_aware: bool = False,
        **options: Any,
    ) -> None:
        super().__init__(**options)
        self.version_aware, self._default_headers = version_aware, headers_of("s3_additional_kwargs", s3_additional_kwargs or {})
        self.client = open_client(options, client_kwargs or {}, config_kwargs or {})
        self._endpoint_url = self.client._engine().settings.endpoint_url

    @staticmethod
    def _get_kwargs_from_urls(path: str) -> dict[str, Any]:
        return {"version_aware": True} if VERSION_MARK in path else {}


class S3FileSystem(OpenLakeFileSystem):
    """For code that was written for s3fs: `ls` returns names by default, and URLs begin with `s3://`. It takes the same arguments."""

    protocol = ("s3", "s3a", "openlake")

    def ls(self, path: Any, detail: bool = False, refresh: bool = False, versions: bool = False, **options: Any) -> list[Any]:
        """Lists a directory, a file, or with an empty path the buckets.

        Args:
            path: What to list.
            detail: Whether to return dicts instead of names.
            refresh: A hint. Listings are never cached.
            versions: Whether to list each version, as `NAME?versionId=ID`. It needs `version_aware`.
            **options: Hints.
        """
        return super().ls(path, detail, refresh, versions, **options)
