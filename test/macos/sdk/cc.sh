#!/bin/sh
# The C compiler and linker for macOS. cargo-zigbuild adapts rustc's options to zig, and supplies libiconv.
exec cargo-zigbuild zig cc -- -target aarch64-macos.11.0-none -fno-sanitize=all -I"${0%/*}" "$@"
