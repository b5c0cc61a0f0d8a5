//! Opens a drive's location: locks, detection of contents, and error messages.

use crate::health::state::OpenError;
use openlake_io::{File, OpenOptions, Runtime};
use std::io;
use std::path::Path;
use std::time::Duration;

/// A process that died holds its files until the kernel has finished its writes, and so do the last tasks of a drive that was closed:
/// on a device that stalls that takes seconds.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
const LOCK_PAUSE: Duration = Duration::from_millis(20);

/// What a location contains.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Contents {
    /// A superblock: of this node's drive, or of another one.
    Drive,
    /// Nothing of value.
    Blank,
}

/// Opens with a lock, waiting a moment for a dying holder.
pub(crate) async fn open_locked(runtime: &Runtime, path: &Path, options: &OpenOptions) -> io::Result<File> {
    let options = OpenOptions {
        write: true,
        lock: true,
        ..options.clone()
    };
    let began = runtime.now();
    loop {
        match runtime.open(path, &options).await {
            // ResourceBusy: a device that another process holds exclusively.
            Err(error)
                if matches!(error.kind(), io::ErrorKind::WouldBlock | io::ErrorKind::ResourceBusy)
                    && runtime.now().since(began) < LOCK_TIMEOUT =>
            {
                runtime.sleep(LOCK_PAUSE).await;
            }
            other => return other,
        }
    }
}

/// The error of a path that could not be opened or read.
pub(crate) fn opening(path: &Path, error: &io::Error) -> OpenError {
    match error.kind() {
        io::ErrorKind::WouldBlock => OpenError::Busy(format!("{} is in use by another process", path.display())),
        io::ErrorKind::ResourceBusy => OpenError::Busy(format!("{} is mounted or in use by the system", path.display())),
        io::ErrorKind::InvalidData => OpenError::Damaged(format!("{}: {error}", path.display())),
        _ => OpenError::Unavailable(format!("{} cannot be used: {error}", path.display())),
    }
}
