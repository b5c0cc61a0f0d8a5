//! How files are opened and written, and what is known of a path.

/// How durable a write is when it completes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Durability {
    /// It is durable after a later `flush`.
    None,
    /// It survives a power cut (RWF_DSYNC; `poll` uses pwritev2, or write and fdatasync). Earlier writes may not.
    Sync,
}

/// How to open.
#[derive(Clone, Debug, Default)]
pub struct OpenOptions {
    pub write: bool,
    /// Create the file if it is missing.
    pub create: bool,
    /// With `create`: fail if it exists.
    pub create_new: bool,
    /// Use the page cache instead of direct I/O.
    pub buffered: bool,
    /// Take an exclusive lock, until the file is closed. `WouldBlock` if another process has it.
    pub lock: bool,
}

/// What is known of a path.
#[derive(Clone, Debug)]
pub struct FileInfo {
    pub size_bytes: u64,
    pub is_directory: bool,
    pub is_block_device: bool,
    /// `st_dev`. A mount has another number than the folder above it.
    pub device: u64,
    /// `st_ino`. It distinguishes a file from a later one of the same name.
    pub inode: u64,
}
