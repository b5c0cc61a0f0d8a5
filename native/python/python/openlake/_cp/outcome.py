"""What has become of one file of a copy, and which errors let the copy go on."""

import sys

from .source import File

# True: it was copied. False: it was there already.
Outcome = bool | Exception

# Errors that concern one file. Any other would repeat for all.
_CODES_OF_ONE_FILE = (
    None,
    "AccessDenied",
    "ChecksumMismatch",
    "EntityTooLarge",
    "IncompleteFolder",
    "InvalidObjectState",
    "KeyTooLongError",
    "NoSuchKey",
    "PreconditionFailed",
    "SourceChanged",
    "UnsafeKey",
)


def concerns_one_file(error: Exception) -> bool:
    # A proxy that limits the size of requests sends no S3 error code.
    return getattr(error, "code", None) in _CODES_OF_ONE_FILE or getattr(error, "http_status", None) == 413


def report(file: File, error: Exception) -> Outcome:
    print(f"error: {file.source!r}: {error}", file=sys.stderr)
    return error
