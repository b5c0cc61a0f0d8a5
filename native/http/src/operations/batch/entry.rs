//! One entry of a batch. It is a GetObject or HeadObject request of its own, so the same code authorizes both.

use crate::access::authorize::{authorize, hide_missing_key};
use crate::access::object::{authorize_read, check_read, needs_screening, screen_read};
use crate::errors::{Failure, code};
use crate::objects::{ObjectReader, Objects};
use crate::operations::forward::read_whole;
use crate::operations::get::fetch;
use crate::operations::object_reply::map_lines;
use crate::request::key_list::{Entry, ListFormat};
use crate::request::route::Operation;
use crate::request::{Request, encryption, range};
use crate::state::ServerState;
use crate::transport::input::Input;
use crate::transport::stream::Client;
use bytes::Bytes;
use openlake_object::{BucketView, CustomerKey, HeldMemory, ObjectInfo, Purpose, Range};

/// An entry of up to this size is read completely before it is sent. A reader's admission to the memory budget covers that much.
const BUFFERED_BYTES: u64 = 256 * 1024;
/// Headers that describe one object. Ignoring them would return bytes that the client excluded.
const SINGLE_OBJECT_HEADERS: [&str; 6] = [
    "range",
    "if-range",
    "if-match",
    "if-none-match",
    "if-modified-since",
    "if-unmodified-since",
];

/// What all entries of a request share.
pub(super) struct Shared {
    pub client: Client,
    pub customer: Option<CustomerKey>,
    pub is_cache: bool,
    pub purpose: Purpose,
    /// Accounts for a long list of keys.
    pub list_memory: Option<HeldMemory>,
}

/// How HeadObjects asks for a key.
#[derive(Clone, Copy)]
pub(super) enum Pass {
    /// Only to find a denial: a cached object is neither pinned nor counted.
    Check,
    LookUp,
}

/// An entry whose object can be sent.
pub(super) struct Opened<R> {
    pub status: u16,
    pub info: ObjectInfo,
    pub bucket: BucketView,
    pub length: u64,
    /// All bytes of a small entry. `None`: they are streamed from `reader`.
    pub buffered: Option<Vec<Bytes>>,
    /// `buffered` has the lines of shard maps instead.
    pub is_mapped: bool,
    /// Also holds the memory of `buffered`.
    pub reader: R,
}

impl Shared {
    /// Checks what would fail every entry alike, and reads the list of keys.
    pub(super) async fn receive<O: Objects>(
        state: &ServerState<O>,
        request: &Request<'_>,
        input: &mut Input,
        format: &ListFormat,
    ) -> Result<(Shared, Bytes), Failure> {
        if let Some((name, value)) = request.fields.iter().find(|(name, _)| SINGLE_OBJECT_HEADERS.contains(name)) {
            let message = format!("The header {name} applies to a single object, and is not allowed in a batch.");
            return Err(Failure::argument(name, value, message));
        }
        let customer = encryption::key_to_read(&request.fields)?;
        let bucket = state.objects.bucket(request.address.bucket.as_deref().unwrap_or_default()).await?;
        let (body, list_memory) = read_whole(state, request, input, format.max_bytes).await?;
        let shared = Shared {
            client: input.client(),
            customer,
            is_cache: bucket.cache.is_some(),
            purpose: Purpose::Reply,
            list_memory,
        };
        Ok((shared, body))
    }

    /// What GetObject does for an entry.
    pub(super) async fn get<O: Objects>(
        &self,
        state: &ServerState<O>,
        batch: &Request<'_>,
        entry: &Entry,
    ) -> Result<Opened<O::Reader>, Failure> {
        let request = batch.for_entry("GET", Operation::GetObject { part: None }, entry);
        authorize(state, &request, self.client).await?;
        match self.open(state, &request, entry.range).await {
            Ok(opened) => Ok(opened),
            Err(failure) => Err(hide_missing_key(state, &request, failure).await),
        }
    }

    async fn open<O: Objects>(
        &self,
        state: &ServerState<O>,
        request: &Request<'_>,
        asked: Option<Range>,
    ) -> Result<Opened<O::Reader>, Failure> {
        let (bucket, key) = request.object(&state.objects).await?;
        if needs_screening(request, bucket, self.customer.as_ref()) {
            Box::pin(screen_read(state, request, self.customer.as_ref(), true)).await?;
        }
        let (info, _, length, mut reader) = fetch(state, request, bucket, &key, asked, self.purpose).await?;
        authorize_read(request, &info.metadata, true)?;
        encryption::open(self.customer.as_ref(), bucket, &key, &info, &mut reader)?;
        let maps = reader.shard_maps(request.bearer(self.client));
        let buffered = match (&maps, length) {
            (Some(maps), _) => Some(vec![map_lines(maps)]),
            (None, ..=BUFFERED_BYTES) => {
                let read = read_to_end(&mut reader, length).await;
                Some(read.map_err(|failure| failure.or_cache_miss(bucket))?)
            }
            _ => None,
        };
        let is_partial = asked.is_some() && !range::is_end_of_nothing(asked, info.size);
        Ok(Opened {
            status: if is_partial { 206 } else { 200 },
            info,
            bucket,
            length,
            buffered,
            is_mapped: maps.is_some(),
            reader,
        })
    }

    /// Whether HeadObject would find the key. A failure names it.
    pub(super) async fn exists<O: Objects>(
        &self,
        state: &ServerState<O>,
        batch: &Request<'_>,
        entry: &Entry,
        pass: Pass,
    ) -> Result<bool, Failure> {
        let request = batch.for_entry("HEAD", Operation::HeadObject { part: None }, entry);
        let failure = match authorize(state, &request, self.client).await {
            Err(failure) => failure,
            Ok(()) => match self.head(state, &request, pass).await {
                Ok(()) => return Ok(true),
                Err(failure) => hide_missing_key(state, &request, failure).await,
            },
        };
        if failure.code == code::NoSuchKey {
            return Ok(false);
        }
        Err(request.describe(failure))
    }

    async fn head<O: Objects>(&self, state: &ServerState<O>, request: &Request<'_>, pass: Pass) -> Result<(), Failure> {
        let (bucket, key) = request.object(&state.objects).await?;
        let info = match pass {
            Pass::Check => state.objects.peek(bucket, &key, None).await?,
            Pass::LookUp => state.objects.head(bucket, &key, None).await?,
        };
        // It needs no customer's key: without one, HeadObject's 400 also reveals that the object exists.
        check_read(request, (bucket, &key), &info, self.customer.as_ref(), false)
    }
}

async fn read_to_end(reader: &mut impl ObjectReader, length: u64) -> Result<Vec<Bytes>, Failure> {
    let (mut pieces, mut left) = (Vec::new(), length);
    while left > 0 {
        let piece = next_piece(reader).await?;
        left = left.checked_sub(piece.len() as u64).ok_or_else(wrong_length)?;
        pieces.push(piece);
    }
    Ok(pieces)
}

/// The next bytes of a reader that must have more.
pub(super) async fn next_piece(reader: &mut impl ObjectReader) -> Result<Bytes, Failure> {
    Ok(reader.next().await.ok_or_else(wrong_length)??)
}

fn wrong_length() -> Failure {
    Failure::new(code::InternalError, "The object's data does not match its size.")
}
