//! Uploads a part as shards, if the node answers its offer with a shard map, and otherwise as a body.

use super::channel::{Channel, grace};
use super::lateness::{Activity, Backlog, COMPLETE, Lateness};
use super::{declined, note_if_unusable, note_relayed, permit};
use crate::call::Call;
use crate::connection::UNWATCHED;
use crate::descriptors::{Permit, Purpose};
use crate::error::{Error, Kind, Result};
use crate::holders::Direction;
use crate::object::ObjectInfo;
use crate::request::Request;
use crate::session::Session;
use crate::stats::{Reason, reason::NODE_RELAYED};
use openlake_codec::Head;
use openlake_direct::{Encoder, SHARD_MAP_HEADER, ShardMap};
use openlake_io::blocking;
use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::sync::atomic::Ordering;

/// What one request brings to a holder: one drive write. A few longer ones would exhaust the arena of its core.
const REQUEST_BYTES: u64 = 2 << 20;
/// The holders that a part asks at once, so that their round trips overlap with sending. Each reserves memory and a share of its receive
/// window until its blocks arrive.
const WINDOW_HOLDERS: usize = 8;
/// Until a shard map has told.
const USUAL_SHARDS: usize = 16;

/// `request` is an UploadPart whose body has `size` bytes. `reason`: why it does not use RDMA.
pub(crate) fn upload_part(session: &Session, call: &Call<'_>, request: Request<'_>, size: u64, reason: Reason) -> Result<ObjectInfo> {
    let (slices, is_direct) = (request.body.clone(), Cell::new(false));
    // Before the request, which opens an intake on each drive. Its own connection is one of these.
    let shards = session.nodes.holders.upload_shards.load(Ordering::Relaxed);
    let shards = if shards == 0 { USUAL_SHARDS } else { shards };
    let wanted = session.descriptors.capacity(Purpose::Holders).min(shards + 1);
    let connections = RefCell::new(session.descriptors.permit(call, Purpose::Holders, wanted)?);
    let on_continue = |head: &Head| {
        is_direct.set(false);
        let began = blocking::now();
        // This may also be a proxy's own 100. A node that has sent a map then refuses the body, and stores nothing.
        let Some(line) = head.get(SHARD_MAP_HEADER) else {
            connections.borrow_mut().shrink_to(1);
            return Ok(true);
        };
        let map = ShardMap::parse(line).filter(|map| map.span.bytes == (0..size) && map.span.geometry.parameters().3 == size);
        let sent = map.map_or_else(
            || Err(Error::malformed("the shard map is malformed")),
            |map| send_shards(session, call, &map, &slices, &mut connections.borrow_mut()),
        );
        is_direct.set(sent.is_ok());
        sent.map(|()| false)
            .map_err(|error| declined(session, Direction::Write, began, error))
    };
    let mut request = request.offering_direct().continued_by(&on_continue);
    // The retries are left to the ordinary request.
    request.max_attempts = Some(1);
    let (info, why_relayed) = session.retry(call, &request, &mut |wait, target| {
        session.send_permitted(wait, target, &request, &mut |response| {
            Ok((ObjectInfo::of_write(&response.head, size)?, response.why_relayed(NODE_RELAYED)))
        })
    })?;
    if is_direct.get() {
        session.nodes.holders.record_success(Direction::Write);
        session.counters.sent_directly(size, reason);
    } else {
        session.counters.sent_over_http(size, why_relayed);
        note_relayed(session);
    }
    Ok(info)
}

/// Returns when every holder has staged its shard.
fn send_shards<'a>(session: &'a Session, call: &Call<'_>, map: &ShardMap, slices: &[&[u8]], connections: &mut Permit<'a>) -> Result<()> {
    let geometry = map.span.geometry;
    if map.shards_where(|holder| session.nodes.is_usable(holder)).count_ones() as usize != geometry.slots() {
        note_if_unusable(session, Direction::Write, map, geometry.slots());
        return Err(Error::new(Kind::Unreachable, "ConnectionFailed", "a drive has failed recently"));
    }
    session.nodes.holders.upload_shards.store(geometry.slots(), Ordering::Relaxed);
    // Two transfers that each waited for the rest would wait for each other.
    if connections.count() <= geometry.slots() {
        connections.shrink_to(0);
        *connections = permit(session, call, geometry.slots() + 1)?;
    }
    connections.shrink_to(geometry.slots() + 1);
    let open = |shard| Channel::new(session, call, map, shard).map(ShardUpload::new);
    let mut shards: Vec<ShardUpload<'_>> = (0..geometry.slots()).map(open).collect::<Result<_>>()?;
    let (mut encoder, count) = (Encoder::new(geometry), (REQUEST_BYTES / geometry.block()).max(1));
    let involved = shards.iter().map(|shard| shard.channel.holder);
    let lateness = Lateness::new(&session.nodes.holders, involved, Some(grace(session)));
    for first in (0..geometry.stripes()).step_by(count as usize) {
        let stripes = first..geometry.stripes().min(first + count);
        send_stripes(map, &stripes, &mut shards, &encoder.encode(slices, stripes.clone()), &lateness)?;
    }
    shards.retain(|shard| shard.stage == Stage::Staging);
    let count = shards.len();
    while !shards.is_empty() {
        let mut channel = shards.remove(0).channel;
        let others = || backlogs(shards.iter(), COMPLETE, count - 1);
        channel.response(200, &lateness.watch(channel.holder, Activity::Receiving, others))?;
        channel.release();
    }
    // Another part can be sent while this one is committed.
    connections.shrink_to(1);
    Ok(())
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Idle,
    /// The holder has the head of a request, and answers with 100 Continue when it admits the blocks.
    Asking,
    /// The holder has blocks, and answers with 200 when they are staged.
    Staging,
}

struct ShardUpload<'a> {
    channel: Channel<'a>,
    stage: Stage,
}

impl<'a> ShardUpload<'a> {
    fn new(channel: Channel<'a>) -> ShardUpload<'a> {
        let stage = Stage::Idle;
        ShardUpload { channel, stage }
    }

    fn ask(&mut self, map: &ShardMap, stripes: &Range<u64>) -> Result<()> {
        self.stage = Stage::Asking;
        let length = map.span.shard_bytes(self.channel.shard, stripes.clone());
        self.channel.request(map, stripes, Some(length))
    }

    /// Its channel, and the status of the next response.
    fn awaited(&mut self) -> (&mut Channel<'a>, u16) {
        (&mut self.channel, if self.stage == Stage::Asking { 100 } else { 200 })
    }
}

/// The backlogs of holders that are `staging`, filled up to `count` with that of the `rest`.
fn backlogs<'s, 'a: 's>(staging: impl Iterator<Item = &'s ShardUpload<'a>>, rest: Backlog, count: usize) -> Vec<Backlog> {
    let known = staging.map(|shard| shard.channel.backlog());
    known.chain(std::iter::repeat(rest)).take(count).collect()
}

/// Sends each holder its `blocks` of `stripes`, and leaves it staging them.
///
/// The holders are served in the order of their responses. One that has answered 100 Continue has reserved memory, so uploads that left
/// it waiting until another answers could deadlock.
fn send_stripes(
    map: &ShardMap,
    stripes: &Range<u64>,
    shards: &mut [ShardUpload<'_>],
    blocks: &[Vec<&[u8]>],
    lateness: &Lateness<'_>,
) -> Result<()> {
    let has_bytes = |shard: &&mut ShardUpload<'_>| map.span.shard_bytes(shard.channel.shard, stripes.clone()) > 0;
    let mut left = shards.iter_mut().filter(has_bytes).collect::<Vec<_>>().into_iter();
    let count = left.len();
    let mut sent: Vec<&mut ShardUpload<'_>> = Vec::with_capacity(count);
    let mut window: Vec<&mut ShardUpload<'_>> = Vec::with_capacity(WINDOW_HOLDERS);
    loop {
        for shard in left.by_ref().take(WINDOW_HOLDERS - window.len()) {
            if shard.stage == Stage::Idle {
                shard.ask(map, stripes)?;
            }
            window.push(shard);
        }
        if window.is_empty() {
            return Ok(());
        }
        // Only a holder that has staged these stripes shows that they can be sent faster.
        let watch = |holder, activity| lateness.watch(holder, activity, || backlogs(sent.iter().map(|shard| &**shard), 0, count - 1));
        let oldest = window[0].channel.holder;
        let mut awaited: Vec<_> = window.iter_mut().map(|shard| shard.awaited()).collect();
        let index = Channel::first_to_respond(&mut awaited, &watch(oldest, Activity::Receiving))?;
        let shard = window.remove(index);
        if shard.stage == Stage::Staging {
            shard.channel.response(200, UNWATCHED)?;
            shard.ask(map, stripes)?;
            window.push(shard);
        } else {
            shard.channel.response(100, UNWATCHED)?;
            let channel = &mut shard.channel;
            channel.send(&blocks[channel.shard], &watch(channel.holder, Activity::Sending))?;
            shard.stage = Stage::Staging;
            sent.push(shard);
        }
    }
}
