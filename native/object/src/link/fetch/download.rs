//! Stores the data of a stub. A large object is a hidden multipart upload, whose id is the stub's origin, until it has all parts.

use crate::admission::Intent;
use crate::body::encryption::AskedEncryption;
use crate::body::stream::{Body, Finish};
use crate::bucket::quota_ledger::{Admission, Amount};
use crate::commit::condition::Condition;
use crate::commit::rules::WriteRules;
use crate::error::{BodyError, StoreError};
use crate::link::coordination::context::Link;
use crate::link::coordination::faults::refuse_if_damaged;
use crate::link::coordination::job::Outcome;
use crate::link::coordination::node::Count;
use crate::link::coordination::records::with_headers;
use crate::link::fetch::fetched_parts::newest_parts;
use crate::link::import::refresh::{Occasion, refresh};
use crate::link::inspection::checksum::{Check, Checked};
use crate::link::record::failure::{Cause, Failure};
use crate::metadata::encryption::{ENCRYPTION, SERVICE_KEY};
use crate::metadata::link_mark::{Residency, as_fetched, fetched_after, is_stub, lacks_headers, seen_at, seen_ms};
use crate::metadata::{Metadata, value_of, with_pairs, without_pairs};
use crate::multipart::record::{Upload, UploadState};
use crate::multipart::upload::UploadId;
use crate::read::locate::{Need, locate};
use crate::write::put::receive_object;
use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use openlake_drive::{Ballot, Head, Kind};
use openlake_encryption::DataKey;
use openlake_remote::{Content, Download, Parts};
use std::ops::Range;

/// A response of the remote as the body of a write.
struct Fetched {
    content: Checked,
    length: u64,
    metadata: Bytes,
    data_key: Option<DataKey>,
    failure: Option<Failure>,
}

impl Body for Fetched {
    fn length(&self) -> u64 {
        self.length
    }
    fn data_key(&self) -> Option<DataKey> {
        self.data_key.clone()
    }
    fn next(&mut self) -> LocalBoxFuture<'_, Result<Option<Bytes>, BodyError>> {
        Box::pin(async {
            let next = self.content.next().await;
            next.map_err(|error| {
                let is_damage = self.content.is_damaged;
                let failure = self.failure.insert(Failure { is_damage, ..error.into() });
                BodyError::new("IncompleteBody", failure.text.clone())
            })
        })
    }
    fn finish(&mut self) -> Finish {
        let (etag, metadata) = ([0; 16], self.metadata.clone());
        Finish { etag, metadata }
    }
}

impl Fetched {
    fn new(download: Download, length: u64, check: Option<Check>) -> Fetched {
        let content = Checked {
            content: download.content,
            check,
            left_bytes: length,
            is_damaged: false,
        };
        Fetched {
            content,
            length,
            metadata: Bytes::new(),
            data_key: None,
            failure: None,
        }
    }
}

impl Link {
    /// Stores a part of the stub with this origin, or all of it. `Superseded`: the key's record has to be read again.
    pub async fn fetch(&self, key: &Bytes, origin: Ballot, number: u16) -> Result<Outcome, Failure> {
        let stub = self.current(key).await?.filter(|head| head.origin == origin && is_stub(head));
        let stub = stub.ok_or_else(Failure::superseded)?;
        self.settings.remote_key(key)?;
        if number > 0 && lacks_headers(&stub) {
            return refresh(self, key, Occasion::Read).await.and(Err(Failure::superseded()));
        }
        self.context
            .retrying(async || match Parts::of(stub.size) {
                None => Box::pin(self.fetch_whole(key, &stub)).await.map(|()| Outcome::Done),
                Some(parts) => Box::pin(self.fetch_part(key, &stub, parts, number)).await,
            })
            .await
    }

    /// Opens the remote's object that a record stands for. If the remote has another one, the record follows it.
    pub async fn download(&self, key: &Bytes, head: &Head, range: Option<Range<u64>>) -> Result<Download, Failure> {
        let (remote, mark) = (self.any_remote().await?, self.mark_of(head).ok_or_else(Failure::superseded)?);
        match self.counted(remote.get(self.settings.remote_key(key)?, mark.etag, range)).await {
            Ok(download) if download.object.size == head.size => return Ok(download),
            Err(failure) if failure.cause != Cause::Superseded => return Err(failure),
            _ => refresh(self, key, Occasion::Read).await?,
        };
        // Otherwise the caller would begin again for ever.
        if is_stub(head) && self.current(key).await?.is_some_and(|current| current.origin == head.origin) {
            let text = "the remote's responses to a HEAD and a GET contradict each other";
            return Err(Failure::new(Cause::Unavailable, text));
        }
        Err(Failure::superseded())
    }

    /// Refuses before anything is downloaded in vain.
    async fn admit_fetch(&self, key: &Bytes, more: Amount) -> Result<Option<Admission>, Failure> {
        let operation = self.operation(key).await?;
        let with_room = operation
            .slots()
            .filter(|slot| !self.coordinator().slot_health.is_full(operation.slot_id(*slot)));
        if with_room.count() < operation.quorum.write() {
            return Err(StoreError::Full.into());
        }
        Ok(self.store().quotas.admit(self.bucket, more).await?)
    }

    /// The metadata of the clean object, and its key. It is encrypted as it was before its eviction, or else by the bucket's default.
    async fn clean_metadata(&self, key: &Bytes, stub: &Head, metadata: &Bytes) -> Result<(Bytes, Option<DataKey>), Failure> {
        let asked = match (value_of(metadata, SERVICE_KEY), value_of(metadata, ENCRYPTION)) {
            (Some(name), _) => AskedEncryption::Service(name.to_owned()),
            (None, Some(_)) => AskedEncryption::Cluster,
            (None, None) => AskedEncryption::ByBucket,
        };
        let encryption = self.store().encryption_of_new((&self.name, self.bucket), key, asked).await?;
        let pairs = encryption
            .iter()
            .flat_map(|new| &new.pairs)
            .map(|(name, value)| (name.as_str(), value.as_str()));
        let mut metadata = with_pairs(&without_pairs(metadata, &[ENCRYPTION, SERVICE_KEY]), pairs);
        metadata = fetched_after(&metadata, self.binding.moved_ms);
        if lacks_headers(stub) {
            // A stub that a listing of 0.3.0 has made is of known origin too.
            metadata = seen_at(&metadata, seen_ms(stub));
        }
        if stub.etag_parts > 1 || Parts::of(stub.size).is_some() {
            metadata = as_fetched(&metadata, stub);
        }
        let mark = self.mark_of(stub).ok_or_else(Failure::superseded)?;
        Ok((self.marked(&metadata, Residency::Clean, mark.etag), encryption.map(|new| new.key)))
    }

    async fn fetch_whole(&self, key: &Bytes, stub: &Head) -> Result<(), Failure> {
        let _admission = self.admit_fetch(key, Amount::of_object(stub.size)).await?;
        let download = self.download(key, stub, None).await?;
        let metadata = match lacks_headers(stub) {
            true => with_headers(&stub.metadata, &download.object),
            false => stub.metadata.clone(),
        };
        let check = Check::of_object(self, key, stub, &download.object).await?;
        let mut body = Fetched::new(download, stub.size, check);
        (body.metadata, body.data_key) = self.clean_metadata(key, stub, &metadata).await?;
        let (operation, write_id) = (self.operation(key).await?, self.coordinator().new_write_id());
        let received = receive_object(&operation, write_id, &mut body).await;
        let mut received = received.map_err(|error| body.failure.take().unwrap_or_else(|| error.into()))?;
        self.counters.add(Count::DownloadedBytes, stub.size);
        (received.label.etag, received.label.etag_parts) = (stub.etag, stub.etag_parts);
        let rules = WriteRules::new(&Condition::Version(stub.origin));
        received.propose(&operation, &rules, Ballot::ZERO).await?;
        Ok(())
    }

    pub async fn upload_of<'link>(&'link self, key: &'link Bytes, stub: Ballot) -> Result<UploadId<'link>, StoreError> {
        self.store().upload(self.bucket, key, stub.to_bytes(), Intent::Write).await
    }

    async fn fetch_part(&self, key: &Bytes, stub: &Head, parts: Parts, number: u16) -> Result<Outcome, Failure> {
        let id = self.upload_of(key, stub.origin).await?;
        let metadata = self.open_upload(key, stub, &id).await?;
        let stored = async || {
            let newest = newest_parts(&id, number..=number).await?.remove(&number);
            Ok::<_, Failure>(newest.map(|write_id| Outcome::Fetched {
                write_id,
                metadata: metadata.clone(),
            }))
        };
        if let Some(outcome) = stored().await? {
            return Ok(outcome);
        }
        let range = parts.span(number);
        let length = range.end - range.start;
        Box::pin(refuse_if_damaged(self, key, stub)).await?;
        let _admission = self.admit_fetch(key, Amount::of_part(length)).await?;
        let download = self.download(key, stub, Some(range)).await?;
        let check = Check::of_part(self, key, stub, number);
        let mut body = Fetched::new(download, length, check);
        let put = id.put_part(number, &mut body).await;
        put.map_err(|error| body.failure.take().unwrap_or_else(|| error.into()))?;
        self.counters.add(Count::DownloadedBytes, length);
        stored().await?.ok_or_else(Failure::superseded)
    }

    /// Creates the upload of a stub unless it exists, and returns its metadata.
    pub async fn open_upload(&self, key: &Bytes, stub: &Head, id: &UploadId<'_>) -> Result<Bytes, Failure> {
        for _ in 0..2 {
            let Some(found) = locate(&id.record()?, Need::Head).await? else {
                let (metadata, _) = self.clean_metadata(key, stub, &stub.metadata).await?;
                match Upload::create(&id.record()?, Metadata::decode(&metadata), &Condition::Absent).await {
                    Ok(()) => return Ok(metadata),
                    Err(StoreError::PreconditionFailed | StoreError::ConditionalConflict) => continue,
                    Err(error) => return Err(error.into()),
                }
            };
            if found.head.kind == Kind::Data && Upload::of_head(&found.head)?.state != UploadState::Aborted {
                return Ok(found.head.metadata);
            }
            // An id is never used again, because its parts may still be being removed. A new record of the stub has another.
            self.put_stub_again(key, stub).await?;
            break;
        }
        Err(Failure::superseded())
    }
}
