"""The commands of `python -m openlake`."""

import argparse
import sys

from . import _check, _copy


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m openlake")
    commands = parser.add_subparsers(dest="command", required=True)
    check = commands.add_parser("check", help="test each transport, and each GPU")
    copy = commands.add_parser("cp", help="copy files and folders to, from and between buckets")
    _check.add_arguments(check)
    _copy.add_arguments(copy)
    arguments = parser.parse_args()
    try:
        return _check.run(check, arguments) if arguments.command == "check" else _copy.run(copy, arguments)
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
