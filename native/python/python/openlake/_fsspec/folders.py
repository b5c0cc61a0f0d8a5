"""Makes and removes directories and buckets, and removes files."""

import contextlib
import errno
import glob
import os
from typing import Any

from .._requests import send
from .._threads import in_parallel
from .batch_delete import delete_all
from .listing import Listing
from .options import headers_of, refuse_others
from .survey import Survey

THREADS = 16


class Folders(Listing):
    def _has_bucket(self, bucket: str) -> bool | None:
        """None if the caller may not ask."""
        try:
            send(self.client._engine(), "HEAD", f"s3://{bucket}")
        except FileNotFoundError:
            return False
        except PermissionError:
            return None
        return True

    def _require_bucket(self, name: str) -> None:
        if self._has_bucket(bucket := name.partition("/")[0]) is False:
            raise FileNotFoundError(errno.ENOENT, f"the bucket {bucket} does not exist: create it with mkdir")

    def mkdir(self, path: Any, create_parents: bool = True, **options: Any) -> None:
        """Creates a missing bucket. For a directory it only checks the bucket, as fsspec expects of object stores: see `makedirs`.

        Args:
            path: The bucket or directory.
            create_parents: A hint. A key needs no parents, and a bucket is never created as one.
            **options: For a bucket, `acl` and `region_name`.

        Raises:
            FileNotFoundError: The bucket of the directory does not exist.
            FileExistsError: `acl` is given for a bucket that exists.
        """
        # The permission bits of pathlib.
        options.pop("mode", None)
        if "/" in (name := self._target(path)):
            refuse_others("mkdir of a directory", options)
            self._require_bucket(name)
            return
        engine = self.client._engine()
        region = options.pop("region_name", None) or engine.settings.region
        headers = headers_of("mkdir", options, {"acl": "x-amz-acl", "ACL": "x-amz-acl"})
        if self._has_bucket(name):
            if headers:
                raise FileExistsError(errno.EEXIST, f"the bucket {name} exists, so acl was not applied: set it with chmod")
        else:
            location = f"<CreateBucketConfiguration><LocationConstraint>{region}</LocationConstraint></CreateBucketConfiguration>"
            send(engine, "PUT", f"s3://{name}", headers=headers, body="" if region == "us-east-1" else location)

    def makedirs(self, path: Any, exist_ok: bool = False) -> None:
        """Creates a bucket or a directory. Only this process sees a directory until it has a file, and it vanishes with its last one.

        Args:
            path: The bucket or directory.
            exist_ok: Whether a bucket must exist instead of being created. `fsspec.open` passes this, and a misspelled URL must not
                create a bucket. A directory may always exist.
        """
        bucket, _, key = (name := self._target(path)).partition("/")
        if not key and not exist_ok:
            self.mkdir(bucket)
            return
        # One with files must vanish when another client deletes them.
        try:
            if not key:
                self._require_bucket(bucket)
            elif self._has_children(name):
                return
        except (FileNotFoundError, PermissionError):
            self._require_bucket(bucket)
        if key:
            self._empty_folders.add(name)

    def rmdir(self, path: Any) -> None:
        """Removes an empty directory or bucket. A directory that has vanished with its last file is no error.

        Args:
            path: The directory or bucket.

        Raises:
            OSError: It is not empty, or is a file.
        """
        if "/" not in (name := self._target(path)):
            send(self.client._engine(), "DELETE", f"s3://{name}")
            return
        if self.isfile(name):
            raise NotADirectoryError(errno.ENOTDIR, os.strerror(errno.ENOTDIR), name)
        if self._children(name, versions=False):
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY), name)
        self._empty_folders.discard(name)
        delete_all(self.client, Survey(self).markers_of([name]))

    def rm_file(self, path: Any, version_id: str | None = None) -> None:
        """Deletes a file. It is not an error if there is none.

        Args:
            path: The file.
            version_id: A version to delete permanently.
        """
        name, version_id = self._locate(path, version_id)
        if version_id is None or "/" not in name:
            self.client.delete(f"s3://{name}")
        else:
            send(self.client._engine(), "DELETE", f"s3://{name}", {"versionId": version_id})

    def _refuse_directory(self, path: Any) -> None:
        # Deleting a file does not need the permission to list.
        with contextlib.suppress(PermissionError):
            if not self._has_children(name := self._name(path)):
                return
            if os.fspath(path).endswith("/") or not self.isfile(name):
                raise IsADirectoryError(errno.EISDIR, f"{name} is a directory, expected recursive=True")

    def _directories_of(self, path: Any, survey: Survey) -> set[str] | None:
        """What precedes a final `/` or `/**`, which fsspec would take for files too. None if the path can mean a file."""
        text, name = os.fspath(path), self._name(path)
        if not text.endswith(("/", "/**")):
            return None
        if not glob.has_magic(name) or self._is_literal(name, survey):
            with contextlib.suppress(PermissionError):
                return {name} if text.endswith("/") and self._has_children(name) else None
            return None
        top = name.removesuffix("/**")
        return set(self.glob(top)) if glob.has_magic(top) else {top}

    def _to_remove(self, path: Any, recursive: bool, maxdepth: int | None, survey: Survey) -> tuple[set[str], set[str]]:
        """All names that the paths stand for, and those of them that may be files."""
        tops = {each: self._directories_of(each, survey) for each in ([path] if isinstance(path, str | os.PathLike) else path)}
        groups = [([each], found) for each, found in tops.items() if found is not None]
        names, files = set[str](), set[str]()
        for paths, directories in [*groups, ([each for each in tops if tops[each] is None], None)]:
            try:
                found = {name.lstrip("/") for name in survey.expand_path(paths, recursive, maxdepth)}
            except FileNotFoundError as error:
                # An answer of the store, such as a missing bucket.
                if error.errno is not None:
                    raise
                continue
            starts = ("",) if directories is None else tuple(f"{each}/" for each in directories)
            names |= found
            files |= {name for name in found if name.startswith(starts) and not name.endswith("/") and not survey.is_listed_directory(name)}
        if not names:
            raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)
        return {name for name in names if "/" in name}, {name for name in files if "/" in name}

    def rm(self, path: Any, recursive: bool = False, maxdepth: int | None = None, **options: Any) -> None:
        """Deletes files. It never deletes a bucket.

        Args:
            path: A path or pattern, or a list of them. With a final `/`, a pattern matches only directories.
            recursive: Whether to delete everything below directories.
            maxdepth: The number of levels to delete.
            **options: Hints.

        Raises:
            IsADirectoryError: `path` is a directory with files, and `recursive` is false.
        """
        refuse_others("rm", options)
        survey = Survey(self)
        if not recursive and isinstance(path, str | os.PathLike) and (not glob.has_magic(os.fspath(path)) or survey.exists(path)):
            self._refuse_directory(path)
        names, files = self._to_remove(path, recursive, maxdepth, survey)
        versions = sorted(name for name in files if self._locate(name)[1] is not None)
        in_parallel(self.rm_file, versions, THREADS)
        markers = survey.markers_of(names.difference(versions)) if recursive and maxdepth is None else []
        # An object may have the name of a directory too, but the grant of that folder does not include it.
        delete_all(self.client, files.difference(versions).union(markers), optional=survey.roots)
        self._empty_folders.difference_update(names)
