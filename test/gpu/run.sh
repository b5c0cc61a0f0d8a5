#!/bin/sh
# The launcher in the archive of `npm run pack:gpu`, where it is called `run`.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
case ${1:-} in
  test | bench) command=$1 && shift ;;
  *) echo "Usage: $0 test|bench [--help] [ARGUMENT ...]" >&2 && exit 2 ;;
esac
# Node.js needs libatomic, which minimal images lack.
export LD_LIBRARY_PATH="${LD_LIBRARY_PATH:+$LD_LIBRARY_PATH:}$here/lib"
exec "$here/bin/node" "$here/test/gpu/$command.ts" "$@"
