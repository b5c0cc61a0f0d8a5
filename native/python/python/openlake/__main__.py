"""The commands of `python -m openlake`."""

import argparse
import gc
import sys


def main() -> int:
    # Imports leave no garbage. The collector would search their objects again and again, and once more at the exit.
    gc.disable()
    from . import _copy_command

    gc.freeze()
    gc.enable()
    parser = argparse.ArgumentParser(prog="python -m openlake")
    commands = parser.add_subparsers(dest="command", required=True)
    check = commands.add_parser("check", help="test each transport, and each GPU")
    copy = commands.add_parser("cp", help="copy files and folders to, from and between buckets")
    _copy_command.add_arguments(copy)
    try:
        if sys.argv[1:2] == ["cp"]:
            return _copy_command.run(copy, parser.parse_args())
        # A script may run `cp` for each of many files, so that imports nothing else.
        from . import _check

        _check.add_arguments(check)
        arguments = parser.parse_args()
        return _check.run(check, arguments) if arguments.command == "check" else _copy_command.run(copy, arguments)
    except KeyboardInterrupt:
        return 130


if __name__ == "__main__":
    sys.exit(main())
