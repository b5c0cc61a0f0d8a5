//! Admits requests, and passes each to the part that answers it.

use crate::drive::Drive;
use crate::drive::handoff::OWN_ROUTE;
use crate::handoff::gate::{PageRequest, omitting};
use crate::protocol::{
    Answer, ClientRequest, Covers, ExpectedShard, Key, MAX_READ_NAMES, ReadCall, Request, Route, ScanRows, ShardName, ShardSlices, Space,
    Verifier, Want, WriteId,
};
use crate::queries::copy::HeldBlocks;
use crate::queries::slice::SLICED_BLOCKS_AT_ONCE;
use crate::repair::change_log::{CHANGE_LOG, ChangePage, LogPosition};
use crate::shards::read_queue::ReadTurn;
use bytes::Bytes;
use futures_util::future::{LocalBoxFuture, join_all, ready};

impl Drive {
    /// Answers a read or a commit mark at once, if memory holds all that it needs.
    pub fn answer_in_memory(&self, request: &Request) -> Option<Answer> {
        self.answer_routed_in_memory(OWN_ROUTE, request)
    }
    /// The same for a coordinator's request.
    pub fn answer_routed_in_memory(&self, route: Route, request: &Request) -> Option<Answer> {
        let parts = self.parts();
        match request {
            // The durable index would report a cache key as absent.
            _ if route.cache.is_some() => match self.why_refused(request) {
                None => parts.cache.answer_in_memory(route, request),
                Some(_) => None,
            },
            Request::Read { key, want } if self.why_refused(request).is_none() => {
                if let Some(refusal) = parts.handoff.why_unreadable(route, key) {
                    return Some(refusal);
                }
                let answer = parts.queries.read_in_memory(key, *want)?;
                self.note_read(request);
                parts.health.counters.requests.add(1);
                Some(answer)
            }
            Request::MarkCommitted { key, ballot } if self.why_refused(request).is_none() && parts.io.why_silent().is_none() => {
                parts.acceptor.commit_in_memory(key, *ballot)
            }
            _ => None,
        }
    }
    /// Records reads of parts of multipart objects.
    fn note_read(&self, request: &Request) {
        let parts = self.parts();
        if let Request::Read {
            key,
            want: Want::Blocks { .. } | Want::Slice(_),
        }
        | Request::Blocks { key, .. }
        | Request::StageCopy { source: key, .. } = request
        {
            parts.queries.part_reads.note(key, &parts.runtime);
        }
    }
    /// Why the drive answers nothing, or not this.
    fn why_refused(&self, request: &Request) -> Option<Answer> {
        let parts = self.parts();
        if parts.health.is_closed() || parts.health.is_closing() {
            return Some(Answer::Failed("the drive is closed".to_owned()));
        }
        let is_about_slots = matches!(request, Request::SlotOwnership { .. });
        let ownership = &parts.ownership;
        let out_of_service = parts.rebuilding.reason().or_else(|| ownership.superseded());
        if out_of_service.is_none() && ownership.is_blank() {
            return Some(Answer::Blank);
        }
        out_of_service
            .or_else(|| ownership.why_silent().filter(|_| !is_about_slots).map(str::to_owned))
            .map(Answer::Failed)
    }
    /// Decides one request (atomically per key) and answers when the answer is durable where it must be.
    pub fn handle_routed(&self, route: Route, request: Request) -> LocalBoxFuture<'static, Answer> {
        self.handle_call(route, request, None)
    }
    /// The same. If the request has to wait for other reads, it is dropped once its `call` has ended.
    pub fn handle_call(&self, route: Route, request: Request, call: Option<ReadCall>) -> LocalBoxFuture<'static, Answer> {
        self.answer_client(route, request, Verifier::Drive, call)
    }
    fn answer_client(&self, route: Route, request: Request, verifier: Verifier, call: Option<ReadCall>) -> LocalBoxFuture<'static, Answer> {
        if !self.parts().cache.serves(route, &request) {
            self.note_read(&request);
        }
        self.answer(route, request, verifier, call)
    }
    /// The shard that a client may supply under this write id.
    pub fn expected_shard(&self, write_id: WriteId) -> Option<ExpectedShard> {
        self.parts().intakes.expected(write_id)
    }
    /// Serves a client that has a grant.
    pub fn serve_client(&self, route: Route, request: ClientRequest) -> LocalBoxFuture<'static, Answer> {
        match request {
            ClientRequest::Read(request, verifier) => self.answer_client(route, *request, verifier, None),
            ClientRequest::Supply(blocks) => {
                let intakes = self.parts().intakes.clone();
                let Some(part) = intakes.admit(*blocks) else {
                    return Box::pin(ready(Answer::NotStaged));
                };
                let (write_id, length) = (part.write_id, part.chunk.len() as u64);
                let staging = self.answer(route, Request::Stage(part), Verifier::Drive, None);
                Box::pin(async move {
                    let answer = staging.await;
                    intakes.note_staged(write_id, length, &answer);
                    answer
                })
            }
        }
    }
    /// The same under the drive's own placement epoch, and without a seal.
    pub fn handle(&self, request: Request) -> LocalBoxFuture<'static, Answer> {
        self.handle_routed(OWN_ROUTE, request)
    }
    /// The same for a request of the drive's healer, whose reads of parts do not count as clients'.
    pub fn handle_own(&self, request: Request) -> LocalBoxFuture<'static, Answer> {
        self.answer(OWN_ROUTE, request, Verifier::Drive, None)
    }
    /// Each key passes the gate before and after its read, as that of a `Read` does.
    async fn read_many(&self, route: Route, bucket: u64, names: Vec<Bytes>) -> Answer {
        if names.len() > MAX_READ_NAMES {
            return Answer::Failed(format!("the request names {} keys: expected at most {MAX_READ_NAMES}", names.len()));
        }
        let parts = self.parts();
        parts.health.counters.requests.add(names.len() as u64);
        let reads = names.into_iter().map(|name| async move {
            let key = Key::new(bucket, Space::Object, name);
            let is_readable = || parts.handoff.why_unreadable(route, &key).is_none();
            let found = if is_readable() {
                parts.queries.read_small(&key).await
            } else {
                None
            };
            found.filter(|_| is_readable())
        });
        Answer::States(join_all(reads).await)
    }
    /// Each key passes the gate before and after its read too.
    async fn read_slices(&self, route: Route, shards: &[ShardSlices]) -> Answer {
        let parts = self.parts();
        parts.health.counters.requests.add(shards.len() as u64);
        shards
            .iter()
            .for_each(|shard| parts.queries.part_reads.note(&shard.key, &parts.runtime));
        let is_readable = |shard: &ShardSlices| parts.handoff.why_unreadable(route, &shard.key).is_none();
        if !shards.iter().all(is_readable) {
            return Answer::Slices(vec![None; shards.len()]);
        }
        let found = parts.queries.read_slices(shards).await.into_iter().zip(shards);
        Answer::Slices(found.map(|(found, shard)| found.filter(|_| is_readable(shard))).collect())
    }
    /// `None`: the drive has stopped working, so the read will be refused like any other. The error is the answer to a call that has ended.
    async fn await_read_turn(&self, blocks: u64, call: Option<&ReadCall>) -> Result<Option<ReadTurn>, Answer> {
        let parts = self.parts();
        let is_working = || !parts.health.is_closed() && !parts.health.is_closing() && parts.io.why_silent().is_none();
        let is_awaited = || call.is_none_or(|call| call.is_awaited(parts.runtime.now()));
        if !is_working() {
            return Ok(None);
        }
        match parts.read_queue.begin(blocks, || is_working() && is_awaited()).await {
            None if !is_awaited() => Err(Answer::Failed("the caller stopped waiting for the read".to_owned())),
            turn => Ok(turn),
        }
    }
    fn answer(&self, route: Route, request: Request, verifier: Verifier, call: Option<ReadCall>) -> LocalBoxFuture<'static, Answer> {
        let drive = self.clone();
        Box::pin(async move {
            // A cache takes a late answer for a miss, so its reads do not queue.
            let _turn = match request.blocks_to_read().min(SLICED_BLOCKS_AT_ONCE as u64) {
                blocks if blocks == 0 || route.cache.is_some() => None,
                blocks if let Some(turn) = drive.parts().read_queue.try_begin(blocks) => Some(turn),
                blocks => match Box::pin(drive.await_read_turn(blocks, call.as_ref())).await {
                    Ok(turn) => turn,
                    Err(answer) => return answer,
                },
            };
            if let Some(refusal) = drive.why_refused(&request) {
                return refusal;
            }
            let parts = drive.parts();
            // Keys of a cache can be removed even while the device hangs.
            if parts.cache.serves(route, &request) {
                return Box::pin(parts.cache.answer(route, request)).await;
            }
            if let Some(text) = parts.io.why_silent() {
                match request {
                    Request::Missed { .. } | Request::Unstage { .. } | Request::Load => {}
                    // Whatever else waited for the device would only pile up.
                    other => return drive.answer_routed_in_memory(route, &other).unwrap_or(Answer::Failed(text)),
                }
            }
            if let Request::Read { .. } | Request::Blocks { .. } | Request::Stage(_) | Request::Accept { .. } = &request {
                parts.health.counters.requests.add(1);
            }
            let (acceptor, queries, handoff) = (&parts.acceptor, &parts.queries, &parts.handoff);
            if let Some(refusal) = handoff.why_refused(route, &request) {
                return refusal;
            }
            // A future is as large as its largest branch. The boxes keep it small for accepts, which are the most frequent.
            match request {
                // A seal or a purge may come while a request runs, so whatever reports a key's state is checked again.
                Request::Read { key, want } => {
                    let answer = Box::pin(queries.read(&key, want)).await;
                    handoff.why_unreadable(route, &key).unwrap_or(answer)
                }
                Request::Blocks {
                    key,
                    write_id,
                    first,
                    count,
                } => Box::pin(queries.read_by_write_id(key, write_id, (first, count), verifier)).await,
                Request::Stage(part) => Box::pin(acceptor.stage(part)).await,
                Request::StageCopy {
                    key,
                    write_id,
                    source,
                    source_write_id,
                    first,
                    count,
                } => {
                    let blocks = HeldBlocks {
                        key: source,
                        write_id: source_write_id,
                        first,
                        count,
                    };
                    Box::pin(queries.stage_copy(key, write_id, blocks)).await
                }
                Request::StageShare {
                    key,
                    write_id,
                    source,
                    source_write_id,
                } => {
                    let source = ShardName {
                        key: source,
                        write_id: source_write_id,
                    };
                    Box::pin(queries.stage_share(key, write_id, source)).await
                }
                Request::OpenIntake(shard) => match parts.health.failure() {
                    Some(text) => Answer::Failed(text),
                    None => parts.intakes.open(*shard),
                },
                Request::CloseIntake { write_id } => parts.intakes.close(write_id),
                Request::Unstage { write_id } => {
                    parts.intakes.forget(write_id);
                    parts.volume.unstage(write_id);
                    parts.cache.unstage(write_id);
                    Answer::Nothing
                }
                Request::Prepare { key, ballot } => {
                    let answer = Box::pin(acceptor.prepare(&key, ballot)).await;
                    handoff.why_unavailable(route, &key, false).unwrap_or(answer)
                }
                Request::Accept { key, record } => {
                    let _write = handoff.writes.begin();
                    acceptor.accept(key, record).await
                }
                Request::MarkCommitted { key, ballot } => acceptor.commit(&key, ballot).await,
                Request::Drop { key, ballot } => Box::pin(handoff.collect(route, key, ballot)).await,
                Request::Barrier { min_ballot } => Box::pin(acceptor.barrier(min_ballot)).await,
                Request::NextSpace { after } => {
                    let answer = Box::pin(queries.next_space(after)).await;
                    handoff.why_unsealed(route).unwrap_or(answer)
                }
                Request::HealScan { bucket, space, from, .. } if (bucket, space) == CHANGE_LOG => {
                    let backfilling = acceptor.state().backfilling.is_some();
                    let page = drive.changes_from(LogPosition::decode(&from).unwrap_or_else(|| drive.end_of_changes()));
                    let (rows, covers) = (ScanRows::default(), page.map_or(Covers::End, ChangePage::into_covers));
                    Answer::Page { rows, covers, backfilling }
                }
                Request::HealScan {
                    bucket,
                    space,
                    from,
                    limit,
                    barrier,
                } => {
                    let moved = handoff.moved_names((bucket, space));
                    Box::pin(queries.heal_scan((bucket, space), from, limit, barrier, omitting(&moved))).await
                }
                Request::ReadMany { bucket, names } => Box::pin(drive.read_many(route, bucket, names)).await,
                Request::Slices { shards } => Box::pin(drive.read_slices(route, &shards)).await,
                Request::InlineShards { names } => Box::pin(queries.inline_shards(names)).await,
                Request::Digest { bucket, space, from, to } => {
                    let moved = handoff.moved_names((bucket, space));
                    Box::pin(queries.digest((bucket, space), from, to, omitting(&moved))).await
                }
                Request::Missed { keys, lost } => {
                    parts.repairs.note_missed(keys, lost);
                    Answer::Ack
                }
                Request::Probe(part) => Box::pin(parts.probes.run(part)).await,
                Request::Load => parts.probes.load(),
                Request::Usage { from, limit } => queries.usage(from, limit),
                Request::SlotOwnership { step } => Box::pin(parts.ownership.answer(step)).await,
                Request::Handoff { state } => Box::pin(handoff.answer(state)).await,
                Request::Scan { .. } | Request::List { .. } | Request::CacheLookup { .. } | Request::CacheUsage { .. } => {
                    match PageRequest::of(request) {
                        Some(request) => Box::pin(handoff.page(queries, route, request)).await,
                        None => Answer::Failed("the request is only for cache buckets".to_owned()),
                    }
                }
            }
        })
    }
}
