"""The exceptions of the client. The extension module calls the functions by name."""

import errno
from typing import TypeVar

_Error = TypeVar("_Error", bound=OSError)


class OpenLakeError(OSError):
    """A failed request.

    Args:
        message: What has failed.
        code: The S3 error code, or the name of a failure of the client. It is also an attribute.

    Attributes:
        http_status: The status of the response, or None if there was none. A FileNotFoundError or PermissionError of a response has it too.
        unavailable_set: The number of the erasure set that lacked a quorum, or None.
        open_upload: The ID of a multipart upload that `put_from` could not abort, or None.
    """

    http_status: int | None = None
    unavailable_set: int | None = None
    open_upload: str | None = None

    # A DataLoader re-raises a worker's exception with the message as the only argument.
    def __init__(self, message: str, code: str = "") -> None:
        super().__init__(message)
        self.code = code


class ModelChangedError(OpenLakeError):
    """A load has given up, because the model was replaced or deleted while it ran.

    Args:
        message: What has failed.
        target_modified: Whether the caller's model, or the consumer of an iterator, has got some of the tensors. It must then not be
            used before a load has succeeded. It is also an attribute.
    """

    def __init__(self, message: str, target_modified: bool = False) -> None:
        super().__init__(message, "ModelChanged")
        self.target_modified = target_modified


def model_changed(url: str, target_modified: bool, detail: str) -> ModelChangedError:
    result = "The target was modified: do not use it before a load has succeeded" if target_modified else "The target was not modified"
    return ModelChangedError(f"the model in {url} has changed during the load, {detail}. {result}", target_modified)


def _with_code(error: _Error, code: str) -> _Error:
    vars(error)["code"] = code
    return error


def not_found(message: str, code: str) -> FileNotFoundError:
    return _with_code(FileNotFoundError(errno.ENOENT, f"{message} ({code})"), code)


def denied(message: str, code: str) -> PermissionError:
    return _with_code(PermissionError(errno.EACCES, f"{message} ({code})"), code)


def invalid(message: str, code: str) -> ValueError:
    return ValueError(message)


def failed(message: str, code: str) -> OpenLakeError:
    return OpenLakeError(f"{message} ({code})", code)


def timed_out(message: str, code: str) -> TimeoutError:
    return _with_code(TimeoutError(errno.ETIMEDOUT, f"{message} ({code})"), code)
