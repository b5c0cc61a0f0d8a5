//! Exports that need no running node, most of them for the command line.

mod bench;
mod drive;
mod fabric;
mod load;
mod place;
mod process;
mod runtime;
