#!/bin/sh
# A RUSTC_WRAPPER that compiles test code without optimization, in a quarter of the time. Tests spend their time in the libraries, which
# stay optimized. Cargo's profiles cannot tell the two apart. The unit tests of the drive and the checksums contain those crates, and would
# run for minutes.
case " $* " in
  *" --crate-name openlake_drive "* | *" --crate-name openlake_checksum "*) ;;
  *" --test "*) set -- "$@" -C opt-level=0 ;;
esac
exec ${OPENLAKE_RUSTC_WRAPPER:+"$OPENLAKE_RUSTC_WRAPPER"} "$@"
