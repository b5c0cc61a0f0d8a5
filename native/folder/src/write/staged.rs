//! Files on their way in. They lie in a folder of their own at the top of the served one, as a file can only be renamed within a file system.

use crate::fault::fault;
use crate::folder::{Folder, Shared};
use bytes::Bytes;
use openlake_io::{Entry, EntryKind};
use openlake_object::{Body, BodyError, StoreError};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// The folder of files on their way, and of uploads. It begins with [`crate::name::RESERVED`].
const STAGING: &[u8] = b".openlake-serve";
/// What is gathered of a body before it is written.
const PIECE_BYTES: usize = 1 << 20;

/// A file without a key. It is removed unless it gets one.
pub(crate) struct Staged {
    pub folder: Arc<Entry>,
    pub name: String,
    pub file: Entry,
    pub is_kept: bool,
}

impl Drop for Staged {
    fn drop(&mut self) {
        if !self.is_kept {
            let _ = self.folder.remove_file(self.name.as_bytes());
        }
    }
}

impl Shared {
    /// The folder of files on their way; `None` if there is none yet.
    pub(crate) fn staging(&self) -> Result<Option<Entry>, StoreError> {
        match self.root()?.folder(STAGING) {
            Ok(staging) => Ok(Some(staging)),
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            Err(error) => Err(fault(error)),
        }
    }
    /// The same, made if necessary.
    pub(crate) fn make_staging(&self) -> Result<Entry, StoreError> {
        self.must_be_writable()?;
        let root = self.root()?;
        match root.create_folder(STAGING) {
            Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(fault(error)),
            _ => root.folder(STAGING).map_err(fault),
        }
    }
    /// An empty file in the staging folder, or in another one for which that is too far away.
    pub(crate) fn stage_in(&self, folder: Arc<Entry>) -> Result<Staged, StoreError> {
        let (name, file) = self.create_hidden(&folder).map_err(fault)?;
        Ok(Staged {
            folder,
            name,
            file,
            is_kept: false,
        })
    }
    /// An empty file under a name that no client sees.
    pub(crate) fn create_hidden(&self, folder: &Entry) -> io::Result<(String, Entry)> {
        loop {
            // Names of an earlier run, or of another process that serves the folder, are passed over.
            let name = format!(".openlake-{}", self.next_name.fetch_add(1, Ordering::Relaxed));
            match folder.create_file(name.as_bytes()) {
                Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
                created => return Ok((name, created?)),
            }
        }
    }
    pub(crate) fn stage(&self) -> Result<Staged, StoreError> {
        self.stage_in(Arc::new(self.make_staging()?))
    }
}

/// Removes what a process left that ended in the middle of a write. Uploads stay. Nobody else serves the folder.
pub(crate) fn remove_leftovers(root: &Entry) -> io::Result<()> {
    let staging = match root.folder(STAGING) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(()),
        staging => staging?,
    };
    let mut names = Vec::new();
    staging.each_name(|name, kind| names.extend((kind != Some(EntryKind::Folder)).then(|| name.to_vec())))?;
    for name in names {
        // Not every file system says which names are folders.
        let _ = staging.remove_file(&name);
    }
    match root.remove_folder(STAGING) {
        Err(error) if error.kind() == ErrorKind::DirectoryNotEmpty => Ok(()),
        removed => removed,
    }
}

/// A body that has arrived: its beginning in a file, if it is long, and the rest.
pub(crate) struct Received {
    staged: Option<Staged>,
    rest: Vec<Bytes>,
}

impl Received {
    /// The file with all bytes.
    pub(crate) fn complete(self, shared: &Shared) -> Result<Staged, StoreError> {
        let staged = match self.staged {
            Some(staged) => staged,
            None => shared.stage()?,
        };
        staged.file.append(&self.rest).map_err(fault)?;
        Ok(staged)
    }
}

impl Folder {
    /// Takes a body as it arrives, and holds no more of it than a piece.
    pub(crate) async fn receive(&self, body: &mut dyn Body) -> Result<Received, StoreError> {
        let (mut staged, mut rest, mut held, mut total) = (None, Vec::new(), 0, 0);
        while let Some(bytes) = body.next().await.map_err(StoreError::Body)? {
            held += bytes.len();
            total += bytes.len() as u64;
            rest.push(bytes);
            if held >= PIECE_BYTES {
                let received = Received {
                    staged,
                    rest: std::mem::take(&mut rest),
                };
                held = 0;
                staged = Some(self.run(move |shared| received.complete(shared)).await?);
            }
        }
        // A body with an open end knows its length by now.
        if total != body.length() {
            let message = format!("the body has {total} bytes, {} were promised", body.length());
            return Err(StoreError::Body(BodyError::new("IncompleteBody", message)));
        }
        Ok(Received { staged, rest })
    }
}
