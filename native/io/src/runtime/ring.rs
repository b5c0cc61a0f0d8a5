//! Opens the io_uring engine, if this kernel allows it.

use crate::engine::Engine;
use std::io;

/// The ring engine, or why there is none.
#[cfg(target_os = "linux")]
pub(crate) fn uring() -> io::Result<Box<dyn Engine>> {
    match crate::uring::UringEngine::new() {
        Ok(engine) => Ok(Box::new(engine)),
        Err(error) => Err(io::Error::new(error.kind(), format!("{} ({error})", likely_cause(&error)))),
    }
}

/// The ring engine, or why there is none.
#[cfg(not(target_os = "linux"))]
pub(crate) fn uring() -> io::Result<Box<dyn Engine>> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "it is only available on Linux"))
}

#[cfg(target_os = "linux")]
fn likely_cause(error: &io::Error) -> &'static str {
    match error.raw_os_error() {
        Some(libc::EPERM | libc::EACCES) => "forbidden by the seccomp profile or by kernel.io_uring_disabled",
        Some(libc::ENOSYS) => "not supported by the kernel, or blocked by a seccomp profile",
        Some(libc::ENOMEM) => "the limit of locked memory is too low",
        Some(libc::EMFILE | libc::ENFILE) => "the limit of open files is too low",
        _ => "the kernel refused the ring",
    }
}
