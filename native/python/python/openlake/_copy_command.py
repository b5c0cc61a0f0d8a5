"""`python -m openlake cp`: its arguments, signals and exit status."""

import argparse
import contextlib
import functools
import os
import signal
import sys

from ._client import Client
from ._copy import Options, copy
from ._cp.source import Filter, say
from ._local_io import require_open
from ._object_info import is_url

# Kubernetes stops a container with the first, and a closed terminal sends the second.
_STOP_SIGNALS = (signal.SIGTERM, signal.SIGHUP)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    parser.description = "Copies a file, or all that is below a folder or prefix. Skips files whose content is there already."
    parser.epilog = "Endpoint and credentials are those of the AWS CLI. The exit status is 1 if any file failed."
    add = parser.add_argument
    add("source", help="a local path, s3://BUCKET/KEY or s3://BUCKET/PREFIX/, hf://[datasets/]OWNER/NAME[@REVISION][/PATH], or - for stdin")
    add("target", help="a local path, an s3:// URL, or - for stdout; a single file keeps its name if the target is a folder or ends in /")
    for flag, is_include, text in (
        ("--exclude", False, "skip the files whose names below the source match; the last filter that matches decides"),
        ("--include", True, "copy the files that match, although an earlier --exclude matches too"),
    ):
        add(flag, dest="filters", action="append", default=[], type=functools.partial(Filter, is_include), metavar="PATTERN", help=text)
    add("--revision", help="the branch, tag or commit of an hf:// source (default: main)")
    add("--replace", action="store_true", help="first delete the target's model if one write cannot replace it")
    add("--dryrun", "--dry-run", action="store_true", help="print what would be copied or deleted, and stop")
    add("--recursive", action="store_true", help="not needed for folders; prefers a prefix to an object of the same name")
    add("--transport", default="auto", help="of the client (default: %(default)s)")
    add("--quiet", action="store_true", help="print no progress and no summary")


def _places(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> tuple[str, str]:
    source, target = arguments.source, arguments.target
    is_from_hub = source.startswith("hf://")
    is_foreign = "://" in source and not (is_url(source) or is_from_hub) or "://" in target and not is_url(target)
    if is_foreign or not (source and target) or not (is_from_hub or is_url(source) or is_url(target)):
        expected = "s3://BUCKET/... and a local path, two such URLs, or a source hf://OWNER/NAME"
        parser.error(f"source is {source!r} and target is {target!r}, expected {expected}")
    if is_url(target) and not target.split("/")[2]:
        # As from an unset variable. The first folder of each name would become the bucket.
        parser.error(f"target is {target!r}, expected the name of a bucket after s3://")
    if arguments.revision is not None and not is_from_hub:
        parser.error(f"--revision is {arguments.revision!r}, expected a source hf://OWNER/NAME with it")
    if source == "-" and (target.endswith("/") or target.count("/") == 2):
        parser.error(f"target is {target!r}, expected s3://BUCKET/KEY, because standard input has no name")
    if "-" in (source, target) and (arguments.recursive or source == "-" and arguments.filters):
        parser.error(f"{'--recursive' if arguments.recursive else 'a filter'} is set, expected none with -, which is one file")
    return "/dev/stdin" if source == "-" else source, "/dev/stdout" if target == "-" else target


def _is_standard_output(path: str) -> bool:
    """Whether a summary would end up in the copy."""
    with contextlib.suppress(OSError):
        return path == "/dev/stdout" or os.path.samestat(os.stat(path), os.fstat(1))
    return False


def _stop(number: int, frame: object) -> None:
    """The exception removes partial files and aborts uploads. A terminal and its shell both send SIGHUP, and must not interrupt that."""
    signal.signal(signal.SIGHUP, signal.SIG_IGN)
    sys.exit(128 + number)


def _open_client(transport: str, is_used: bool) -> Client:
    # A copy from the Hub to a folder sends no request with it, and must not look for AWS credentials.
    return Client(transport) if is_used else Client(transport, anonymous=True, endpoint_url="http://localhost")


def run(parser: argparse.ArgumentParser, arguments: argparse.Namespace) -> int:
    source, target = _places(parser, arguments)
    if arguments.filters and all(each.is_include for each in arguments.filters):
        say("--include changes nothing, because all files are included by default: put --exclude '*' before it")
    for number in _STOP_SIGNALS:
        # nohup ignores SIGHUP.
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:
            signal.signal(number, _stop)
    options = Options(arguments.filters, arguments.revision, arguments.dryrun, arguments.recursive, arguments.replace)
    try:
        for path in (source, target):
            if "://" not in path:
                require_open(path)
        is_to_stdout = not is_url(target) and _is_standard_output(target)
        with _open_client(arguments.transport, is_url(source) or is_url(target)) as client:
            outcomes = copy(client, source, target, not arguments.quiet, options)
    except (OSError, ValueError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    copied, skipped = outcomes.count(True), outcomes.count(False)
    rest = f"{skipped} already there, {len(outcomes) - copied - skipped} failed"
    if not arguments.quiet and (arguments.dryrun or not is_to_stdout):
        print(f"(dryrun) {copied} to copy, {rest}" if arguments.dryrun else f"{copied} copied, {rest}")
    return 0 if copied + skipped == len(outcomes) else 1
