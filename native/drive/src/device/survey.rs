//! Reads part of a device to identify its contents, page by page if some of it is unreadable.

use crate::format::PAGE_BYTES;
use openlake_io::File;
use std::io;

/// This many unreadable pages indicate a broken device, not torn writes.
const MAX_UNREADABLE: usize = 64;

/// Bytes of a device.
pub(super) struct Survey {
    /// Zeros where they cannot be read.
    pub bytes: Vec<u8>,
    /// Pages that cannot be read, counted from the first.
    pub unreadable: Vec<usize>,
    /// Why not.
    pub error: Option<io::Error>,
}

impl Survey {
    /// Reads up to `length` bytes.
    pub async fn read(file: &File, offset: u64, length: usize) -> io::Result<Survey> {
        let whole = match file.read(offset, length.next_multiple_of(PAGE_BYTES)).await {
            Ok(whole) => whole,
            Err(error) => return Survey::read_pages(file, offset, length, error).await,
        };
        Ok(Survey {
            bytes: whole.as_slice().to_vec(),
            unreadable: Vec::new(),
            error: None,
        })
    }
    async fn read_pages(file: &File, offset: u64, length: usize, error: io::Error) -> io::Result<Survey> {
        let (mut bytes, mut unreadable) = (Vec::with_capacity(length), Vec::new());
        for page in 0..length.div_ceil(PAGE_BYTES) {
            match file.read(offset + (page * PAGE_BYTES) as u64, PAGE_BYTES).await {
                Ok(read) => bytes.extend_from_slice(read.as_slice()),
                Err(_) if unreadable.len() < MAX_UNREADABLE => {
                    unreadable.push(page);
                    bytes.resize(bytes.len() + PAGE_BYTES, 0);
                }
                Err(error) => return Err(error),
            }
        }
        Ok(Survey {
            bytes,
            error: (!unreadable.is_empty()).then_some(error),
            unreadable,
        })
    }
    /// Whether there is nothing but zeros, as far as it can be read.
    pub fn is_zero(&self) -> bool {
        self.first_byte().is_none()
    }
    /// The offset and value of the first nonzero byte.
    pub fn first_byte(&self) -> Option<(usize, u8)> {
        self.bytes.iter().copied().enumerate().find(|(_, byte)| *byte != 0)
    }
}
