//! System calls that both `uring` and `poll` need.

pub(crate) mod address;
pub(crate) mod beneath;
#[cfg(target_os = "linux")]
pub(crate) mod block_device;
pub(crate) mod blocking;
#[cfg(target_os = "linux")]
pub(crate) mod blocks;
pub(crate) mod clock;
pub(crate) mod entropy;
pub(crate) mod extended_attributes;
pub(crate) mod files;
#[cfg(target_os = "linux")]
pub(crate) mod filesystem;
pub(crate) mod paths;
pub(crate) mod sockets;
pub(crate) mod storage;
#[cfg(target_os = "linux")]
pub(crate) mod wear;

use crate::engine::file_options::{FileInfo, OpenOptions};
use crate::engine::handle::{DetachedHandle, Handle, SystemHandle};
use crate::engine::storage::StorageInfo;
use crate::engine::time::Instant;
use crate::engine::{Later, Platform};
use blocking::spawn_blocking;
use entropy::Entropy;
use futures_util::{FutureExt, TryFutureExt};
use std::fs::File;
use std::io;
use std::net::SocketAddr;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

/// All calls that are no operations of an engine.
pub(crate) struct System {
    /// Sockets must not block for `poll`, and must block for `uring`.
    pub(crate) nonblocking: bool,
    entropy: Entropy,
}

impl System {
    pub(crate) fn new(nonblocking: bool) -> System {
        System {
            nonblocking,
            entropy: Entropy::new(),
        }
    }
}

impl Platform for System {
    fn now(&mut self) -> Instant {
        clock::now()
    }
    fn wall_ms(&mut self) -> u64 {
        clock::wall_ms()
    }
    fn fill_random(&mut self, bytes: &mut [u8]) {
        self.entropy.fill(bytes);
    }
    fn listen(&mut self, address: SocketAddr, shared: bool) -> io::Result<Handle> {
        sockets::listen(address, shared, self.nonblocking).map(Handle::socket)
    }
    fn local_address(&mut self, handle: &Handle) -> io::Result<SocketAddr> {
        sockets::local_address(handle.system()?.raw())
    }
    fn peer_address(&mut self, handle: &Handle) -> io::Result<SocketAddr> {
        sockets::peer_address(handle.system()?.raw())
    }
    fn is_open(&mut self, handle: &Handle) -> bool {
        handle.system().is_ok_and(|handle| sockets::is_open(handle.raw()))
    }
    fn set_low_water_mark(&mut self, handle: &Handle, bytes: u32) -> io::Result<()> {
        sockets::set_low_water_mark(handle.system()?.raw(), bytes)
    }

    fn keep_alive(&mut self, handle: &Handle, timeout: Duration) -> io::Result<()> {
        sockets::keep_alive(handle.system()?.raw(), timeout)
    }
    fn shutdown(&mut self, handle: &Handle) {
        if let Ok(handle) = handle.system() {
            sockets::shut_down(handle.raw(), libc::SHUT_RDWR);
        }
    }
    fn shutdown_send(&mut self, handle: &Handle) {
        if let Ok(handle) = handle.system() {
            sockets::shut_down(handle.raw(), libc::SHUT_WR);
        }
    }
    fn attach(&mut self, connection: DetachedHandle) -> io::Result<Handle> {
        let DetachedHandle::System(descriptor) = connection else {
            return Err(io::Error::new(
                io::ErrorKind::InvalidInput,
                "a simulated connection cannot join a real runtime",
            ));
        };
        sockets::set_nonblocking(&descriptor, self.nonblocking)?;
        Ok(Handle::socket(descriptor))
    }
    fn open(&mut self, path: &Path, options: &OpenOptions) -> Later<Handle> {
        let (path, options) = (path.to_owned(), options.clone());
        spawn_blocking(move || open_file(&path, &options))
            .map_ok(|file| Handle::System(Arc::new(file)))
            .boxed_local()
    }
    fn size_bytes(&mut self, handle: &Handle) -> io::Result<u64> {
        files::size_bytes(handle.system()?)
    }
    fn info(&mut self, path: &Path) -> io::Result<FileInfo> {
        paths::info(path)
    }
    fn list_directory(&mut self, path: &Path) -> Later<Vec<String>> {
        let path = path.to_owned();
        spawn_blocking(move || paths::list_directory(&path))
    }
    fn create_directory(&mut self, path: &Path) -> io::Result<()> {
        paths::create_directory(path)
    }
    fn rename(&mut self, from: &Path, to: &Path) -> Later<()> {
        let (from, to) = (from.to_owned(), to.to_owned());
        spawn_blocking(move || std::fs::rename(from, to))
    }
    fn remove(&mut self, path: &Path) -> Later<()> {
        let path = path.to_owned();
        spawn_blocking(move || std::fs::remove_file(path))
    }
    fn sync_directory(&mut self, path: &Path) -> Later<()> {
        let path = path.to_owned();
        spawn_blocking(move || File::open(path)?.sync_all())
    }
    fn space(&mut self, path: &Path) -> io::Result<(u64, u64)> {
        paths::space(path)
    }
    fn storage(&mut self, path: &Path) -> Later<StorageInfo> {
        let path = path.to_owned();
        spawn_blocking(move || storage::inspect(&path))
    }
}

/// Opens a file or block device.
fn open_file(path: &Path, options: &OpenOptions) -> io::Result<SystemHandle> {
    let file = File::from(paths::open(path, options)?);
    let metadata = file.metadata()?;
    #[cfg(target_os = "linux")]
    if !options.buffered {
        blocks::check(&metadata)?;
    }
    let is_device = metadata.file_type().is_block_device();
    let device = if is_device { metadata.rdev() } else { metadata.dev() };
    Ok(SystemHandle::new(file.into(), !options.buffered, device))
}
