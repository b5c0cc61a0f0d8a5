//! The cluster's layout, which every drive stores so that the cluster can be recovered from its drives alone. It is kept in
//! internal records. Numbers are big-endian.
//!
//! ```text
//! key                metadata
//! layout             bank 1, length 4, CRC-64/NVME of the content 8
//! layout/BANK/PAGE   8 KiB of the content, or its end; BANK is 0 or 1, and PAGE counts from 0 in decimal
//! ```
//! A new content is written to the other bank, and `layout` last, so a crash leaves the previous content or the new one.
//!
//! The content is opaque to the drive: gzip-compressed JSON of at most 1 MiB, whose schema is in `node/config/layout-record.ts`. It holds
//! no secrets. A reader ignores unknown fields, and refuses an unknown `format`.
//!
//! ```text
//! format    1; 2 with a placement epoch; 3 if a set has a writeQuorum
//! cluster   id, name, region
//! epoch     of the layout
//! hash      of the epoch, the sets and the following four fields
//! sets      for each: id, pool, data, parity, writeQuorum unless it is the default, weight, and its slots as node and drive
//! writeOffs if sets were written off: for each time, the epoch and their ids
//! placementEpoch, moves   once objects have moved; for each unfinished move, its epoch and the sets' weights before it
//! retiredSets             the ids of sets whose decommission has begun
//! members   for each: id, address, incarnation
//! writer    the member that had this drive: id, name, incarnation, the paths of its drives and, if it has any, of its spares;
//!           restrictsRdmaClients, if it served RDMA clients only in some networks
//! ```

use crate::acceptor::Acceptor;
use crate::protocol::{Answer, Key, LOCAL_BUCKET, Space};
use bytes::{BufMut, Bytes, BytesMut};
use openlake_checksum::crc64;
use std::rc::Rc;

const PAGE_BYTES: usize = 8 << 10;
const LAYOUT_LIMIT_BYTES: usize = 1 << 20;
const HEAD: &str = "layout";
const DAMAGED: &str = "the layout record is damaged";

/// The metadata of the record `layout`.
pub(crate) struct LayoutHead {
    bank: u8,
    length: usize,
    crc: u64,
}

impl LayoutHead {
    fn encode(&self) -> Bytes {
        let mut bytes = BytesMut::new();
        bytes.put_u8(self.bank);
        bytes.put_u32(self.length as u32);
        bytes.put_u64(self.crc);
        bytes.freeze()
    }
    pub fn decode(bytes: &[u8]) -> Option<LayoutHead> {
        let (bank, rest) = bytes.split_first()?;
        let (length, rest) = rest.split_first_chunk::<4>()?;
        let head = LayoutHead {
            bank: *bank,
            length: u32::from_be_bytes(*length) as usize,
            crc: u64::from_be_bytes(*rest.first_chunk::<8>()?),
        };
        (head.bank < 2 && head.length <= LAYOUT_LIMIT_BYTES).then_some(head)
    }
}

impl Acceptor {
    /// The stored content; `None` if no layout was ever stored.
    pub async fn read_layout(&self) -> Result<Option<Bytes>, String> {
        let Some(head) = self.read_local(HEAD.to_owned()).await? else {
            return Ok(None);
        };
        let head = LayoutHead::decode(&head).ok_or(DAMAGED)?;
        let mut content = BytesMut::with_capacity(head.length);
        for page in 0..head.length.div_ceil(PAGE_BYTES) {
            let bytes = self.read_local(page_name(head.bank, page)).await?.ok_or(DAMAGED)?;
            content.put_slice(&bytes);
        }
        if crc64(&content) != head.crc {
            return Err(DAMAGED.to_owned());
        }
        Ok(Some(content.freeze()))
    }
    /// Replaces the content, atomically and durably. Calls must not overlap.
    pub async fn write_layout(self: &Rc<Acceptor>, content: &[u8]) -> Result<(), String> {
        let length = content.len();
        if length > LAYOUT_LIMIT_BYTES {
            return Err(format!(
                "the layout record has {length} bytes: expected at most {LAYOUT_LIMIT_BYTES}"
            ));
        }
        let before = self.read_local(HEAD.to_owned()).await?;
        let bank = before.and_then(|bytes| LayoutHead::decode(&bytes)).map_or(0, |head| 1 - head.bank);
        for (page, bytes) in content.chunks(PAGE_BYTES).enumerate() {
            let key = local_key(page_name(bank, page));
            self.keep_local(key, Bytes::copy_from_slice(bytes)).await.map_err(explain)?;
        }
        let crc = crc64(content);
        let head = LayoutHead { bank, length, crc };
        self.keep_local(local_key(HEAD.to_owned()), head.encode()).await.map_err(explain)
    }
    /// The content of an internal record, if there is one.
    pub async fn read_local(&self, name: String) -> Result<Option<Bytes>, String> {
        let key = local_key(name);
        self.index.load_or_explain(&key).await?;
        let index = self.index.borrow();
        let newest = index.get(&key).and_then(|row| row.newest());
        Ok(newest.map(|entry| entry.head.metadata.clone()))
    }
}

/// The key of an internal record.
pub(crate) fn local_key(name: String) -> Key {
    Key::new(LOCAL_BUCKET, Space::Object, Bytes::from(name))
}

fn page_name(bank: u8, page: usize) -> String {
    format!("{HEAD}/{bank}/{page}")
}

fn explain(answer: Answer) -> String {
    match answer {
        Answer::Failed(text) => text,
        other => format!("the drive did not store the layout record: {other:?}"),
    }
}
