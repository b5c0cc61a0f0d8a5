//! The requests of one core to the simulated remote.

use super::contents::{Effect, StoredObject};
use super::{Fate, LATENCY, MAX_REQUESTS, Operation, Remote, Request, State, TIMEOUT};
use bytes::Bytes;
use openlake_checksum::{hex, md5};
use openlake_io::Runtime;
use openlake_remote::{
    Call, Content, Download, Fault, Listed, ListedPage, MAX_PARTS, Payload, RemoteBucket, RemoteError, RemoteObject, Remotes, Target,
};
use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

const PIECE_BYTES: usize = 256 << 10;
/// About 250 MB/s on one connection.
const PIECE_TIME: Duration = Duration::from_millis(1);

#[derive(Clone)]
pub(super) struct Client {
    remote: Remote,
    runtime: Runtime,
    node: u32,
    prefix: String,
}

/// A request that has reached the remote.
struct Exchange<'a> {
    client: &'a Client,
    number: usize,
    key: String,
    fate: Fate,
}

fn failure(fault: Fault, key: &str) -> RemoteError {
    RemoteError::new(fault, format!("the simulated remote answers {fault:?} for {key}"))
}

impl Client {
    pub fn new(remote: Remote, runtime: Runtime, node: u32) -> Client {
        let prefix = String::new();
        Client {
            remote,
            runtime,
            node,
            prefix,
        }
    }

    async fn begin(&self, operation: Operation, key: &str) -> Result<Exchange<'_>, RemoteError> {
        let (node, key) = (self.node, format!("{}{key}", self.prefix));
        let (number, fate) = self.remote.settled(|state| {
            let key = key.clone();
            let request = Request { node, operation, key };
            let fate = (state.rule)(&request);
            state.requests.push(request);
            (state.requests.len(), fate)
        });
        let text = format!("node {node} asks the remote: {operation:?} {key}: {fate:?}");
        self.remote.history.event(self.runtime.now(), &text);
        if let Fate::Refused(fault) = fate {
            self.runtime.sleep(2 * LATENCY).await;
            return Err(failure(fault, &key));
        }
        Ok(Exchange {
            client: self,
            number,
            key,
            fate,
        })
    }
}

impl Exchange<'_> {
    /// Like S3, the remote checks the expiry only when a request begins, so a body may take any time.
    async fn receive(&self, payload: Payload<'_>, headers: &[(String, String)]) -> Result<StoredObject, RemoteError> {
        if let Fate::SlowBody(delay) | Fate::SlowCut(delay) = self.fate {
            self.client.runtime.sleep(delay).await;
        }
        let mut bytes = Vec::with_capacity(payload.length as usize);
        while (bytes.len() as u64) < payload.length {
            let Some(piece) = payload.content.next().await? else { break };
            bytes.extend_from_slice(&piece);
        }
        let mut object = StoredObject::new(bytes.into(), headers.to_vec());
        if object.bytes.len() as u64 != payload.length || object.etag != hex(&payload.md5) {
            let problem = format!("the body for {} differs from its length or MD5", self.key);
            self.client.remote.history.problem(self.client.runtime.now(), problem);
            return Err(failure(Fault::Rejected, &self.key));
        }
        if self.fate == Fate::Flipped && !object.bytes.is_empty() {
            object.damage(0);
            object = StoredObject::new(object.bytes, object.headers);
        }
        let is_cut = matches!(self.fate, Fate::Cut | Fate::SlowCut(_));
        if is_cut {
            object.bytes.truncate(object.bytes.len() / 2);
        }
        if is_cut || self.fate == Fate::Encrypted {
            object.etag = hex(&md5::digest(&payload.md5));
        }
        Ok(object)
    }

    async fn change(&self, effect: Effect) -> Result<(), RemoteError> {
        let delay = match self.fate {
            Fate::LandsLate(delay) => Some(delay),
            Fate::Lost => None,
            _ => Some(LATENCY),
        };
        if let Some(delay) = delay {
            let due = (self.client.runtime.now().after(delay), self.number);
            self.client.remote.settled(|state| state.scheduled.insert(due, effect));
        }
        self.read(|_| Ok(())).await
    }

    async fn read<T>(&self, look: impl FnOnce(&mut State) -> Result<T, Fault>) -> Result<T, RemoteError> {
        let Client { remote, runtime, .. } = self.client;
        runtime.sleep(LATENCY).await;
        let seen = remote.settled(look);
        let delay = match self.fate {
            Fate::SlowAnswer(delay) => delay,
            _ => Duration::ZERO,
        };
        runtime.sleep(LATENCY + delay).await;
        match self.fate {
            Fate::LandsLate(_) | Fate::Lost => Err(RemoteError {
                is_in_doubt: true,
                ..failure(Fault::Unavailable, &self.key)
            }),
            _ => seen.map_err(|fault| failure(fault, &self.key)),
        }
    }

    async fn object(&self) -> Result<StoredObject, RemoteError> {
        self.read(|state| state.contents.objects.get(&self.key).cloned().ok_or(Fault::NotFound))
            .await
    }

    /// Fails unless the upload is open.
    async fn find_upload(&self, id: &str) -> Result<(), RemoteError> {
        match self.client.remote.settled(|state| state.contents.has_upload(id)) {
            true => Ok(()),
            false => self.read(|_| Err(Fault::NotFound)).await,
        }
    }
}

impl Remotes for Client {
    fn open<'a>(&'a self, _bucket: &'a str, target: &'a Target) -> Call<'a, Rc<dyn RemoteBucket>> {
        let prefix = target.prefix.clone();
        let opened: Rc<dyn RemoteBucket> = Rc::new(Client { prefix, ..self.clone() });
        Box::pin(async move { Ok(opened) })
    }
}

impl Client {
    /// A token is the place of a key in the remote's order, whereas `after` is compared with the bytes of keys.
    async fn page(&self, prefix: &str, (after, token): (&str, &str), limit: usize) -> Result<ListedPage, RemoteError> {
        let (exchange, after) = (self.begin(Operation::List, prefix).await?, format!("{}{after}", self.prefix));
        let page = |state: &mut State| {
            let objects = state.contents.objects.range(exchange.key.clone()..);
            let below = objects.take_while(|(key, _)| key.starts_with(&exchange.key));
            let placed = below.filter_map(|(key, object)| Some(((state.order)(key)?, key, object)));
            let mut placed: Vec<_> = placed.filter(|(place, key, _)| **place > *token && **key > after).collect();
            placed.sort_by(|(one, ..), (other, ..)| one.cmp(other));
            let listed = placed.iter().take(limit).map(|(_, key, object)| Listed {
                key: key[self.prefix.len()..].to_owned(),
                object: RemoteObject {
                    last_modified_ms: object.modified_ms,
                    headers: Vec::new(),
                    has_md5_etag: false,
                    ..object.attributes()
                },
            });
            let is_truncated = placed.len() > limit;
            Ok(ListedPage {
                objects: listed.collect(),
                is_truncated,
                token: is_truncated.then(|| placed[limit - 1].0.clone()),
            })
        };
        exchange.read(page).await
    }
}

impl RemoteBucket for Client {
    fn endpoint(&self) -> &str {
        self.remote.state.borrow().endpoint
    }
    fn part_bytes<'a>(&'a self, key: &'a str, number: u16) -> Call<'a, Option<u64>> {
        Box::pin(async move {
            Ok(self
                .begin(Operation::Head, key)
                .await?
                .object()
                .await?
                .part_bytes
                .get(usize::from(number) - 1)
                .copied())
        })
    }
    fn timeout(&self) -> Duration {
        TIMEOUT
    }
    fn max_requests(&self) -> usize {
        MAX_REQUESTS
    }
    fn max_parts(&self) -> u16 {
        self.remote.state.borrow().profile.max_parts.unwrap_or(MAX_PARTS)
    }
    fn deletes_only_own(&self) -> bool {
        self.remote.state.borrow().profile.deletes_only_own
    }
    fn is_cache(&self) -> Call<'_, bool> {
        Box::pin(async { Ok(false) })
    }
    fn head<'a>(&'a self, key: &'a str) -> Call<'a, RemoteObject> {
        Box::pin(async move {
            let object = self.begin(Operation::Head, key).await?.object().await?;
            let checksum = self.remote.state.borrow().profile.states_checksums.then(|| object.checksum());
            Ok(RemoteObject {
                checksum,
                ..object.attributes()
            })
        })
    }
    fn get<'a>(&'a self, key: &'a str, etag: &'a str, range: Option<Range<u64>>) -> Call<'a, Download> {
        Box::pin(async move {
            let exchange = self.begin(Operation::Get, key).await?;
            let mut object = exchange.object().await?;
            let range = range.map_or(0..object.bytes.len(), |range| range.start as usize..range.end as usize);
            if object.etag != etag || range.end > object.bytes.len() {
                return Err(failure(Fault::Changed, key));
            }
            if object.is_archived {
                return Err(failure(Fault::Rejected, key));
            }
            if exchange.fate == Fate::Flipped && !range.is_empty() {
                object.damage(range.start);
            }
            Ok(Download {
                object: object.attributes(),
                content: Box::new(Body::open(self.clone(), object.bytes.slice(range), exchange.fate == Fate::Cut)),
            })
        })
    }
    fn list<'a>(&'a self, prefix: &'a str, after: &'a str, limit: usize) -> Call<'a, ListedPage> {
        Box::pin(self.page(prefix, (after, ""), limit))
    }
    fn continue_list<'a>(&'a self, prefix: &'a str, token: &'a str, limit: usize) -> Call<'a, ListedPage> {
        Box::pin(self.page(prefix, ("", token), limit))
    }
    fn put<'a>(&'a self, key: &'a str, headers: &'a [(String, String)], payload: Payload<'a>) -> Call<'a, String> {
        Box::pin(async move {
            let exchange = self.begin(Operation::Put, key).await?;
            let object = exchange.receive(payload, headers).await?;
            let etag = object.etag.clone();
            exchange.change(Effect::Put(exchange.key.clone(), object)).await.map(|()| etag)
        })
    }
    fn delete<'a>(&'a self, key: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let exchange = self.begin(Operation::Delete, key).await?;
            exchange.change(Effect::Delete(exchange.key.clone())).await
        })
    }
    fn create_upload<'a>(&'a self, key: &'a str, headers: &'a [(String, String)]) -> Call<'a, String> {
        Box::pin(async move {
            let exchange = self.begin(Operation::CreateUpload, key).await?;
            let id = format!("upload-{}", exchange.number);
            let effect = Effect::CreateUpload {
                id: id.clone(),
                key: exchange.key.clone(),
                headers: headers.to_vec(),
            };
            exchange.change(effect).await.map(|()| id)
        })
    }
    fn put_part<'a>(&'a self, key: &'a str, upload: &'a str, number: u16, payload: Payload<'a>) -> Call<'a, String> {
        Box::pin(async move {
            let exchange = self.begin(Operation::PutPart, key).await?;
            let part = exchange.receive(payload, &[]).await?;
            exchange.find_upload(upload).await?;
            let (id, etag) = (upload.to_owned(), part.etag.clone());
            exchange.change(Effect::PutPart { id, number, part }).await.map(|()| etag)
        })
    }
    fn complete_upload<'a>(&'a self, key: &'a str, upload: &'a str, etags: &'a [String]) -> Call<'a, String> {
        Box::pin(async move {
            let exchange = self.begin(Operation::CompleteUpload, key).await?;
            exchange.find_upload(upload).await?;
            let joined = self.remote.settled(|state| state.contents.joined(upload, etags));
            let object = joined.ok_or_else(|| failure(Fault::Rejected, key))?;
            let etag = object.etag.clone();
            exchange
                .change(Effect::CompleteUpload(upload.to_owned(), object))
                .await
                .map(|()| etag)
        })
    }
    fn abort_upload<'a>(&'a self, key: &'a str, upload: &'a str) -> Call<'a, ()> {
        Box::pin(async move {
            let exchange = self.begin(Operation::AbortUpload, key).await?;
            exchange.change(Effect::AbortUpload(upload.to_owned())).await
        })
    }
}

/// The body of a download.
struct Body {
    client: Client,
    rest: Bytes,
    is_cut: bool,
}

impl Body {
    fn open(client: Client, mut rest: Bytes, is_cut: bool) -> Body {
        client.remote.settled(|state| {
            state.downloads += 1;
            state.most_downloads = state.most_downloads.max(state.downloads);
            state.downloaded_bytes += rest.len() as u64;
        });
        if is_cut {
            rest.truncate(rest.len() / 2);
        }
        Body { client, rest, is_cut }
    }
}

impl Drop for Body {
    fn drop(&mut self) {
        self.client.remote.state.borrow_mut().downloads -= 1;
    }
}

impl Content for Body {
    fn next(&mut self) -> Call<'_, Option<Bytes>> {
        Box::pin(async move {
            self.client.runtime.sleep(PIECE_TIME).await;
            match self.rest.len().min(PIECE_BYTES) {
                0 if self.is_cut => Err(failure(Fault::Unavailable, "a body")),
                0 => Ok(None),
                length => Ok(Some(self.rest.split_to(length))),
            }
        })
    }
}
