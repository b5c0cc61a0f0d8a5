//! The entry point that the published crates of Mountpoint lack. Options, daemon and file system are all the library's.
use clap::Parser;
use mountpoint_s3_fs::cli::{self, CliArgs, ContextParams};

fn main() -> anyhow::Result<()> {
    let full_version = env!("CARGO_PKG_VERSION").to_owned();
    cli::main(cli::create_s3_client, CliArgs::parse(), ContextParams { full_version })
}
