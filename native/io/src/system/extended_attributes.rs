//! Extended attributes of an open file or folder.

use crate::process::calls::check;
use crate::system::beneath::Entry;
use std::ffi::{CStr, CString};
use std::io;
use std::os::fd::RawFd;

/// The longest value of an attribute, and the longest list of names.
const ATTRIBUTE_BYTES: usize = 64 << 10;

/// What became of an attribute that was to be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AttributeSet {
    Done,
    /// The file system has no room for one of this length.
    TooLong,
    /// The file system has no attributes.
    Unsupported,
}

impl Entry {
    /// The value of an extended attribute; `None` if there is none, also where the file system has no attributes.
    pub fn attribute(&self, name: &CStr) -> io::Result<Option<Vec<u8>>> {
        let mut value = vec![0; 1024];
        loop {
            match get_attribute(self.raw(), name, &mut value) {
                Ok(length) => {
                    value.truncate(length);
                    return Ok(Some(value));
                }
                Err(error) => match error.raw_os_error() {
                    Some(libc::ERANGE) if value.len() < ATTRIBUTE_BYTES => value.resize(ATTRIBUTE_BYTES, 0),
                    Some(code) if code == NO_ATTRIBUTE || code == libc::ENOTSUP => return Ok(None),
                    _ => return Err(error),
                },
            }
        }
    }

    /// Sets an extended attribute, or removes it.
    pub fn set_attribute(&self, name: &CStr, value: Option<&[u8]>) -> io::Result<AttributeSet> {
        match put_attribute(self.raw(), name, value) {
            Ok(()) => Ok(AttributeSet::Done),
            Err(error) => match error.raw_os_error() {
                Some(libc::ENOTSUP) => Ok(AttributeSet::Unsupported),
                Some(libc::E2BIG | libc::ERANGE | libc::ENOSPC) => Ok(AttributeSet::TooLong),
                Some(code) if code == NO_ATTRIBUTE && value.is_none() => Ok(AttributeSet::Done),
                _ => Err(error),
            },
        }
    }

    /// The names of its extended attributes; none where the file system has no attributes.
    pub fn attribute_names(&self) -> io::Result<Vec<CString>> {
        let mut names = vec![0; ATTRIBUTE_BYTES];
        let length = match list_attributes(self.raw(), &mut names) {
            Err(error) if error.raw_os_error() == Some(libc::ENOTSUP) => 0,
            length => length?,
        };
        let names = names[..length].split(|byte| *byte == 0).filter(|name| !name.is_empty());
        Ok(names.map(CString::new).collect::<Result<_, _>>()?)
    }
}

#[cfg(target_os = "linux")]
const NO_ATTRIBUTE: i32 = libc::ENODATA;
#[cfg(not(target_os = "linux"))]
const NO_ATTRIBUTE: i32 = libc::ENOATTR;

/// Calls an xattr function. macOS takes further arguments, all 0 here: a position within a resource fork, and options.
macro_rules! xattr {
    ($function:ident($($argument:expr),*), $($on_macos:expr),*) => {
        cfg_select! {
            target_os = "linux" => libc::$function($($argument),*),
            _ => libc::$function($($argument),*, $($on_macos),*),
        }
    };
}

fn get_attribute(raw: RawFd, name: &CStr, value: &mut [u8]) -> io::Result<usize> {
    let (name, place, length) = (name.as_ptr(), value.as_mut_ptr().cast(), value.len());
    // SAFETY: `name` ends with a zero byte, and pointer and length describe `value`, which is borrowed during the call.
    Ok(check(unsafe { xattr!(fgetxattr(raw, name, place, length), 0, 0) })? as usize)
}

fn put_attribute(raw: RawFd, name: &CStr, value: Option<&[u8]>) -> io::Result<()> {
    let result = match value {
        // SAFETY: as above; the kernel only reads `value`.
        Some(value) => unsafe { xattr!(fsetxattr(raw, name.as_ptr(), value.as_ptr().cast(), value.len(), 0), 0) },
        // SAFETY: `name` ends with a zero byte.
        None => unsafe { xattr!(fremovexattr(raw, name.as_ptr()), 0) },
    };
    check(result).map(drop)
}

fn list_attributes(raw: RawFd, names: &mut [u8]) -> io::Result<usize> {
    // SAFETY: pointer and length describe `names`, which is borrowed during the call.
    Ok(check(unsafe { xattr!(flistxattr(raw, names.as_mut_ptr().cast(), names.len()), 0) })? as usize)
}
