name: Toolchains
description: Installs Node.js and Rust. The project's scripts install everything else.
runs:
  using: composite
  steps:
    - uses: actions/setup-node@v6
      with:
        node-version: 26
        package-manager-cache: false
    - uses: dtolnay/rust-toolchain@1.100.1
      with:
        components: clippy, rustfmt
