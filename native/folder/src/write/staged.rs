//! Files that are being written. They are staged at the top of the served folder, as a file can only be renamed within a file system.

use crate::fault::fault;
use crate::shared::Shared;
use crate::staging::STAGING;
use bytes::Bytes;
use openlake_io::Entry;
use openlake_object::{Body, BodyError, StoreError};
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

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

/// The staging folder; `None` if there is none yet.
pub(crate) fn staging(shared: &Shared) -> Result<Option<Entry>, StoreError> {
    match shared.root()?.folder(STAGING) {
        Ok(staging) => Ok(Some(staging)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(fault(error)),
    }
}

/// The same, made if necessary.
pub(crate) fn make_staging(shared: &Shared) -> Result<Entry, StoreError> {
    shared.must_be_writable()?;
    let root = shared.root()?;
    match root.create_folder(STAGING) {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(fault(error)),
        _ => root.folder(STAGING).map_err(fault),
    }
}

/// An empty file in the staging folder, or in the target folder if that is on another file system.
pub(crate) fn stage_in(shared: &Shared, folder: Arc<Entry>) -> Result<Staged, StoreError> {
    let (name, file) = create_hidden(shared, &folder).map_err(fault)?;
    Ok(Staged {
        folder,
        name,
        file,
        is_kept: false,
    })
}

/// An empty file under a name that no client sees.
pub(crate) fn create_hidden(shared: &Shared, folder: &Entry) -> io::Result<(String, Entry)> {
    loop {
        // Names of an earlier run, or of another process that serves the folder, are passed over.
        let name = format!(".openlake-{}", shared.next_name.fetch_add(1, Ordering::Relaxed));
        match folder.create_file(name.as_bytes()) {
            Err(error) if error.kind() == ErrorKind::AlreadyExists => {}
            created => return Ok((name, created?)),
        }
    }
}

pub(crate) fn stage(shared: &Shared) -> Result<Staged, StoreError> {
    stage_in(shared, Arc::new(make_staging(shared)?))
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
            None => stage(shared)?,
        };
        staged.file.append(&self.rest).map_err(fault)?;
        Ok(staged)
    }
}

/// Takes a body as it arrives, and holds no more of it than a piece.
pub(crate) async fn receive(shared: &Arc<Shared>, body: &mut dyn Body) -> Result<Received, StoreError> {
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
            staged = Some(shared.run(move |shared| received.complete(shared)).await?);
        }
    }
    // A body with an open end knows its length by now.
    if total != body.length() {
        let message = format!("the body has {total} bytes, expected {}", body.length());
        return Err(StoreError::Body(BodyError::new("IncompleteBody", message)));
    }
    Ok(Received { staged, rest })
}
