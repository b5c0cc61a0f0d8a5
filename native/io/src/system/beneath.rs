//! Files and folders below an open folder, for crates that serve a directory of the machine.
//!
//! Every call takes a single name, and no symbolic link is followed. So nothing outside the folder is ever reached, even with concurrent
//! renames or new links. All calls block on the disk: they are meant for [`crate::Workers`].

use crate::memory::buffer::AlignedBuffer;
use crate::process::calls::{check, retry};
use bytes::Bytes;
use std::ffi::{CStr, CString};
use std::fs::File;
use std::io::{self, Seek, Write};
use std::os::fd::{AsRawFd, FromRawFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt};
use std::path::{Component, Path};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

#[cfg(target_os = "linux")]
use libc::__errno_location as errno_place;
#[cfg(not(target_os = "linux"))]
use libc::__error as errno_place;

/// Opens a folder only for path traversal.
#[cfg(target_os = "linux")]
const PASS: libc::c_int = libc::O_PATH;
#[cfg(not(target_os = "linux"))]
const PASS: libc::c_int = libc::O_RDONLY;

/// What has a name in a folder.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EntryKind {
    File,
    Folder,
    /// A symbolic link, device, pipe or socket.
    Other,
}

/// What is known of a file or folder. Times are in ns since 1970.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryStatus {
    pub kind: EntryKind,
    pub size_bytes: u64,
    pub modified_ns: i64,
    /// `st_ctime`. Also changes with the name, the permissions and the attributes.
    pub changed_ns: i64,
    /// Read, write and execute for owner, group and others.
    pub mode: u32,
    /// Of a folder: new files in it get its group.
    pub is_set_group_id: bool,
    pub owner: u32,
    pub group: u32,
    /// `st_dev`: a mount has another number than the folder that it hides.
    pub device: u64,
    /// `st_ino`. It distinguishes a folder from another one of the same name.
    pub inode: u64,
}

const SET_GROUP_ID: u32 = 0o2000;

/// Some file systems record times in steps of up to 2 s, the others in ticks of the kernel's clock.
const STEP: Duration = Duration::from_secs(2);
const TICKS: Duration = Duration::from_millis(50);

impl EntryStatus {
    /// Whether the next change will have another time than the last one.
    pub fn is_settled(&self) -> bool {
        let changed = UNIX_EPOCH + Duration::from_nanos(u64::try_from(self.changed_ns).unwrap_or(0));
        let step = if self.has_exact_times() { TICKS } else { STEP };
        changed.elapsed().is_ok_and(|age| age > step)
    }
    /// Whether the file system records times more finely than in milliseconds.
    pub fn has_exact_times(&self) -> bool {
        self.changed_ns % 1_000_000 != 0
    }
}

/// Whether a call failed at a symbolic link: ELOOP, which has no kind in stable Rust and another number on macOS.
pub fn is_symlink_error(error: &io::Error) -> bool {
    error.raw_os_error() == Some(libc::ELOOP)
}

/// The monotonic clock, for threads without a runtime.
pub fn uptime() -> Duration {
    Duration::from_nanos(super::clock::now().0)
}

/// An open file or folder.
pub struct Entry(File);

impl Entry {
    /// Opens a folder by its path from the top of the file system. No part of the path may be a symbolic link.
    pub fn folder_at(path: &Path) -> io::Result<Entry> {
        let mut above = Entry(File::open("/")?);
        let mut names = path.components().filter(|part| *part != Component::RootDir).peekable();
        while let Some(name) = names.next() {
            // Traversing a folder needs fewer permissions than reading it.
            let reads = if names.peek().is_some() { PASS } else { libc::O_RDONLY };
            above = above.open(name.as_os_str().as_bytes(), reads | libc::O_DIRECTORY)?;
        }
        Ok(above)
    }

    /// Opens a folder in this one.
    pub fn folder(&self, name: &[u8]) -> io::Result<Entry> {
        self.open(name, libc::O_RDONLY | libc::O_DIRECTORY)
    }

    /// Opens a file in this folder for reading; `NotFound` if it is anything else.
    pub fn file(&self, name: &[u8]) -> io::Result<Entry> {
        // To open a device can have effects, and to open a pipe can wait. If one takes the place of the file meanwhile, it does not wait.
        if self.status_of(name)?.kind == EntryKind::File {
            let entry = self.open(name, libc::O_RDONLY | libc::O_NONBLOCK | libc::O_NOCTTY)?;
            if entry.status()?.kind == EntryKind::File {
                return Ok(entry);
            }
        }
        Err(io::ErrorKind::NotFound.into())
    }

    /// Creates a file in this folder; `AlreadyExists` if the name is taken.
    pub fn create_file(&self, name: &[u8]) -> io::Result<Entry> {
        self.open(name, libc::O_RDWR | libc::O_CREAT | libc::O_EXCL)
    }

    fn open(&self, name: &[u8], flags: libc::c_int) -> io::Result<Entry> {
        let name = single_name(name)?;
        let flags = flags | libc::O_NOFOLLOW | libc::O_CLOEXEC;
        // SAFETY: `name` ends with a zero byte and outlives the call.
        let raw = retry(|| unsafe { libc::openat(self.raw(), name.as_ptr(), flags, 0o666) })?;
        // SAFETY: the descriptor was just opened and has no other owner.
        Ok(Entry(unsafe { File::from_raw_fd(raw) }))
    }

    /// Creates a folder in this one; `AlreadyExists` if the name is taken.
    pub fn create_folder(&self, name: &[u8]) -> io::Result<()> {
        let name = single_name(name)?;
        // SAFETY: as above.
        check(unsafe { libc::mkdirat(self.raw(), name.as_ptr(), 0o777) }).map(drop)
    }

    /// Moves a file into `folder`, in place of the one that has the name there.
    pub fn rename(&self, name: &[u8], folder: &Entry, new_name: &[u8]) -> io::Result<()> {
        let (name, new_name) = (single_name(name)?, single_name(new_name)?);
        // SAFETY: as above.
        check(unsafe { libc::renameat(self.raw(), name.as_ptr(), folder.raw(), new_name.as_ptr()) }).map(drop)
    }

    /// Removes a file from this folder.
    pub fn remove_file(&self, name: &[u8]) -> io::Result<()> {
        self.unlink(name, 0)
    }

    /// Removes an empty folder from this one.
    pub fn remove_folder(&self, name: &[u8]) -> io::Result<()> {
        self.unlink(name, libc::AT_REMOVEDIR)
    }

    fn unlink(&self, name: &[u8], flags: libc::c_int) -> io::Result<()> {
        let name = single_name(name)?;
        // SAFETY: as above.
        check(unsafe { libc::unlinkat(self.raw(), name.as_ptr(), flags) }).map(drop)
    }

    /// What has a name in this folder. A symbolic link is `Other`.
    pub fn status_of(&self, name: &[u8]) -> io::Result<EntryStatus> {
        let name = single_name(name)?;
        // SAFETY: stat is plain old data, for which all zeros is a valid value.
        let mut status: libc::stat = unsafe { std::mem::zeroed() };
        // SAFETY: `name` ends with a zero byte, `status` is writable, and both outlive the call.
        check(unsafe { libc::fstatat(self.raw(), name.as_ptr(), &mut status, libc::AT_SYMLINK_NOFOLLOW) })?;
        Ok(EntryStatus {
            kind: kind_of(status.st_mode as libc::mode_t),
            size_bytes: status.st_size as u64,
            modified_ns: nanoseconds(status.st_mtime as i64, status.st_mtime_nsec as i64),
            changed_ns: nanoseconds(status.st_ctime as i64, status.st_ctime_nsec as i64),
            mode: status.st_mode as u32 & 0o777,
            is_set_group_id: status.st_mode as u32 & SET_GROUP_ID != 0,
            owner: status.st_uid,
            group: status.st_gid,
            device: status.st_dev as u64,
            inode: status.st_ino as u64,
        })
    }

    /// What is known of this file or folder.
    pub fn status(&self) -> io::Result<EntryStatus> {
        let status = self.0.metadata()?;
        Ok(EntryStatus {
            kind: kind_of(status.mode() as libc::mode_t),
            size_bytes: status.len(),
            modified_ns: nanoseconds(status.mtime(), status.mtime_nsec()),
            changed_ns: nanoseconds(status.ctime(), status.ctime_nsec()),
            mode: status.mode() & 0o777,
            is_set_group_id: status.mode() & SET_GROUP_ID != 0,
            owner: status.uid(),
            group: status.gid(),
            device: status.dev(),
            inode: status.ino(),
        })
    }

    /// Calls `visit` with every name in this folder, in no order, and its kind if the file system returns it with the name.
    pub fn each_name(&self, mut visit: impl FnMut(&[u8], Option<EntryKind>)) -> io::Result<()> {
        self.any_name(|name, kind| {
            visit(name, kind);
            false
        })
        .map(drop)
    }

    /// The same until `visit` returns true. Returns whether it did.
    pub fn any_name(&self, mut visit: impl FnMut(&[u8], Option<EntryKind>) -> bool) -> io::Result<bool> {
        // A descriptor of its own, as the stream has a position and closes it.
        // SAFETY: the name ends with a zero byte.
        let raw = retry(|| unsafe { libc::openat(self.raw(), c".".as_ptr(), libc::O_RDONLY | libc::O_DIRECTORY | libc::O_CLOEXEC) })?;
        // SAFETY: the descriptor is open, and from here on belongs to the stream.
        let stream = unsafe { libc::fdopendir(raw) };
        if stream.is_null() {
            let error = io::Error::last_os_error();
            // SAFETY: without a stream the descriptor is still ours.
            unsafe { libc::close(raw) };
            return Err(error);
        }
        let stream = NameStream(stream);
        loop {
            // SAFETY: the location of this thread's errno is always valid. It distinguishes an error from the end.
            unsafe { *errno_place() = 0 };
            // SAFETY: the stream is open, and only this thread uses it.
            let entry = unsafe { libc::readdir(stream.0) };
            if entry.is_null() {
                let error = io::Error::last_os_error();
                return if error.raw_os_error() == Some(0) { Ok(false) } else { Err(error) };
            }
            // SAFETY: the entry is valid until the next call, and its name ends with a zero byte.
            let (name, kind) = unsafe { (CStr::from_ptr((*entry).d_name.as_ptr()), (*entry).d_type) };
            let kind = match kind {
                libc::DT_REG => Some(EntryKind::File),
                libc::DT_DIR => Some(EntryKind::Folder),
                libc::DT_UNKNOWN => None,
                _ => Some(EntryKind::Other),
            };
            if !matches!(name.to_bytes(), b"." | b"..") && visit(name.to_bytes(), kind) {
                return Ok(true);
            }
        }
    }

    /// Reads up to `length` bytes at `offset`; fewer only at the end of the file.
    pub fn read(&self, offset: u64, length: usize) -> io::Result<Bytes> {
        let mut buffer = AlignedBuffer::with_stale_capacity(length);
        while buffer.len() < length {
            let done = buffer.len();
            match self.0.read_at(&mut buffer.spare_mut()[..length - done], offset + done as u64) {
                Ok(0) => break,
                Ok(count) => buffer.set_len(done + count),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(buffer.freeze())
    }

    /// Appends to a file that this handle created.
    pub fn append(&self, pieces: &[Bytes]) -> io::Result<()> {
        pieces.iter().try_for_each(|piece| (&self.0).write_all(piece))
    }

    /// Appends all bytes of another file, by the kernel where it can.
    pub fn append_file(&self, source: &Entry) -> io::Result<u64> {
        (&source.0).rewind()?;
        io::copy(&mut &source.0, &mut &self.0)
    }

    /// Sets the modification time to the exact current time; the kernel would record only the last tick of its clock.
    pub fn touch(&self) -> io::Result<()> {
        self.0.set_modified(SystemTime::now())
    }

    /// Sets who may read, write and execute it.
    pub fn set_mode(&self, mode: u32) -> io::Result<()> {
        self.0.set_permissions(std::fs::Permissions::from_mode(mode))
    }

    /// Changes its owner, its group, or both.
    pub fn set_owner(&self, owner: Option<u32>, group: Option<u32>) -> io::Result<()> {
        std::os::unix::fs::fchown(&self.0, owner, group)
    }

    /// Takes a lock that one process alone can have, unless another one has any. It ends with this handle.
    pub fn lock_alone(&self) -> bool {
        self.0.try_lock().is_ok()
    }

    /// Takes a lock that several processes can have, in place of one that this handle has.
    pub fn lock_with_others(&self) -> bool {
        self.0.try_lock_shared().is_ok()
    }

    /// Makes it durable: bytes, attributes and, of a folder, names.
    pub fn sync(&self) -> io::Result<()> {
        self.0.sync_all()
    }

    pub(super) fn raw(&self) -> RawFd {
        self.0.as_raw_fd()
    }
}

struct NameStream(*mut libc::DIR);

impl Drop for NameStream {
    fn drop(&mut self) {
        // SAFETY: the stream is open and no longer used.
        unsafe { libc::closedir(self.0) };
    }
}

/// A name as the kernel takes it. Whatever could lead out of the folder is refused.
fn single_name(name: &[u8]) -> io::Result<CString> {
    if matches!(name, b"" | b"." | b"..") || name.contains(&b'/') {
        let text = format!("'{}' is not a single file name", String::from_utf8_lossy(name));
        return Err(io::Error::new(io::ErrorKind::InvalidInput, text));
    }
    Ok(CString::new(name)?)
}

fn kind_of(mode: libc::mode_t) -> EntryKind {
    match mode & libc::S_IFMT {
        libc::S_IFREG => EntryKind::File,
        libc::S_IFDIR => EntryKind::Folder,
        _ => EntryKind::Other,
    }
}

fn nanoseconds(seconds: i64, rest: i64) -> i64 {
    seconds.saturating_mul(1_000_000_000).saturating_add(rest)
}
