//! Reads the bytes that shard maps stand for from their holders, stripe by stripe. A holder that fails or is late is replaced.

use super::channel::{Channel, grace};
use super::lateness::{Activity, Lateness};
use super::trickle::Trickle;
use super::{declined, note_if_unusable, permit};
use crate::call::{Call, lock};
use crate::connection::Watch;
use crate::descriptors::{Permit, Purpose};
use crate::error::{Error, Kind, Result};
use crate::holders::{Direction, Paced};
use crate::pieces::fill_all;
use crate::session::Session;
use crate::stats::Reason;
use openlake_checksum::{combine, crc64};
use openlake_codec::Framing;
use openlake_direct::{CHECKSUMS_HEADER, Decoder, ShardMap, ShardMask, choose_shards};
use openlake_io::{Instant, blocking};
use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

/// What one request asks of a holder: with four data shards, its whole share of a piece.
const REQUEST_BYTES: u64 = 3 << 20;
/// A holder that another can replace is late after this multiple of the usual latency.
const LATE_FACTOR: u32 = 8;

/// A channel, and the CRCs of the blocks that are still to come.
type Source<'a> = (Channel<'a>, VecDeque<u64>);

/// The responses of the holders for some stripes.
struct Round<'a> {
    stripes: Range<u64>,
    shards: ShardMask,
    channels: Vec<Source<'a>>,
    lateness: Lateness<'a>,
    paced: Paced<'a>,
    /// How long it has waited for the heads, and until when.
    latency: Duration,
    answered_at: Instant,
    _permit: Permit<'a>,
}

/// The shard whose holder has failed, unless the failure has another cause.
type Failure = (Option<usize>, Error);

/// The bytes of a range, in order. Each block is verified before it is returned.
pub(crate) struct DirectBody<'a> {
    session: &'a Session,
    call: &'a Call<'a>,
    maps: VecDeque<ShardMap>,
    began: Instant,
    /// The next stripe of the first map, and those of its shards that have failed.
    next_stripe: u64,
    failed: ShardMask,
    /// Shards that failed in earlier maps. The parts of an object are on the same drives.
    suspect: ShardMask,
    last_error: Option<Error>,
    round: Option<Round<'a>>,
    decoder: Decoder,
    /// A stripe that did not fit the caller's slice, and how much of it is left.
    buffer: Vec<u8>,
    unread: Range<usize>,
    length: u64,
    crc64: u64,
}

impl<'a> DirectBody<'a> {
    /// `lines` must have shard maps for `length` bytes.
    pub(crate) fn new(session: &'a Session, call: &'a Call<'a>, lines: &[u8], length: u64) -> Result<DirectBody<'a>> {
        let began = blocking::now();
        let maps: Option<VecDeque<ShardMap>> = String::from_utf8_lossy(lines).lines().map(ShardMap::parse).collect();
        let maps = maps.filter(|maps| maps.iter().map(|map| map.span.length()).sum::<u64>() == length);
        let maps = maps.ok_or_else(|| declined(session, Direction::Read, began, Error::malformed("the shard maps are malformed")))?;
        Ok(DirectBody {
            session,
            call,
            next_stripe: maps.front().map_or(0, |map| map.span.stripes().start),
            maps,
            began,
            failed: 0,
            suspect: 0,
            last_error: None,
            round: None,
            decoder: Decoder::default(),
            buffer: Vec::new(),
            unread: 0..0,
            length,
            crc64: 0,
        })
    }

    /// Fills `target` with the next bytes.
    pub(crate) fn fill(&mut self, target: &mut [u8]) -> Result<()> {
        fill_all(target, &mut |rest| self.read(rest))
    }

    /// Fills the beginning of `target`, and returns the count. It ends with the last stripe that fits, so that no byte is copied. Only a
    /// target that is shorter than a stripe gets a part of one.
    pub(crate) fn read(&mut self, target: &mut [u8]) -> Result<usize> {
        if self.unread.is_empty() {
            let mut filled = 0;
            while let Some(stripe) = self.next_length().and_then(|length| target.get_mut(filled..filled + length)) {
                self.read_stripe(stripe)?;
                filled += stripe.len();
            }
            if filled > 0 {
                return Ok(filled);
            }
            let length = self.next_length();
            let length = length.ok_or_else(|| Error::malformed("the shard maps are shorter than the range"))?;
            let mut buffer = std::mem::take(&mut self.buffer);
            buffer.resize(length, 0);
            self.read_stripe(&mut buffer)?;
            (self.buffer, self.unread) = (buffer, 0..length);
        }
        let count = target.len().min(self.unread.len());
        target[..count].copy_from_slice(&self.buffer[self.unread.start..][..count]);
        self.unread.start += count;
        Ok(count)
    }

    fn next_length(&self) -> Option<usize> {
        self.maps.front().map(|map| map.span.stripe_length(self.next_stripe) as usize)
    }

    /// Counts the bytes, all of which were read, and returns their CRC-64/NVME. `expected`: that CRC, if the object has it.
    /// `reason`: why they did not use RDMA.
    pub(crate) fn finish(self, expected: Option<u64>, reason: Reason) -> Result<u64> {
        if expected.is_some_and(|expected| expected != self.crc64) {
            return Err(declined(self.session, Direction::Read, self.began, Error::corrupt()));
        }
        self.session.nodes.holders.record_success(Direction::Read);
        self.session.counters.received_directly(self.length, reason);
        Ok(self.crc64)
    }

    fn read_stripe(&mut self, target: &mut [u8]) -> Result<()> {
        let checksum = loop {
            match self.try_stripe(target) {
                Ok(checksum) => break checksum,
                Err((Some(shard), error)) if is_of_holder(&error) => {
                    self.session.counters.retries.add(1);
                    (self.failed, self.last_error) = (self.failed | 1 << shard, Some(error));
                }
                Err((_, error)) => return Err(declined(self.session, Direction::Read, self.began, error)),
            }
        };
        self.crc64 = combine(self.crc64, checksum, target.len() as u64);
        lock(&self.session.nodes.holders.own_link).note_received(blocking::now(), target.len() as u64);
        self.next_stripe += 1;
        if let Some(mut round) = self.round.take_if(|round| round.stripes.end == self.next_stripe) {
            round.paced.has_arrived = true;
            self.session.stagger.record(round.latency, blocking::now().since(round.answered_at));
            round.channels.into_iter().for_each(|(channel, _)| channel.release());
        }
        if self.next_stripe == self.maps[0].span.stripes().end {
            self.maps.pop_front();
            self.suspect |= self.failed;
            (self.next_stripe, self.failed) = (self.maps.front().map_or(0, |map| map.span.stripes().start), 0);
        }
        Ok(())
    }

    /// A failure ends the round.
    fn try_stripe(&mut self, target: &mut [u8]) -> std::result::Result<u64, Failure> {
        let mut round = match self.round.take() {
            Some(round) => round,
            None => self.start_round()?,
        };
        let (map, rest) = (&self.maps[0], self.next_stripe..round.stripes.end);
        let trickle = Trickle::of_stripe(&self.session.nodes.holders, round.answered_at, &round.stripes, self.next_stripe);
        let checksum = self.decoder.stripe((&map.span, rest.start), round.shards, target, |shard, block| {
            let found = round.channels.iter().position(|(channel, _)| channel.shard == shard);
            let index = found.expect("each shard with bytes was requested");
            receive(
                &mut round.channels,
                index,
                (&round.lateness, &trickle),
                |(channel, checksums), watch| {
                    // A holder that is short of memory sends only the first blocks of a request.
                    if checksums.is_empty() {
                        channel.request(map, &rest, None)?;
                        *checksums = checksums_of(channel, map, &rest, watch)?;
                    }
                    channel.fill(block, watch)?;
                    let checksum = checksums.pop_front().filter(|checksum| *checksum == crc64(block));
                    checksum.ok_or_else(Error::corrupt)
                },
            )
        })?;
        self.round = Some(round);
        Ok(checksum)
    }

    /// Requests the next stripes, and reads the heads of the responses.
    fn start_round(&mut self) -> std::result::Result<Round<'a>, Failure> {
        let (session, call, map) = (self.session, self.call, &self.maps[0]);
        let (holders, span) = (&session.nodes.holders, &map.span);
        let count = (REQUEST_BYTES / span.geometry.block())
            .min(holders.round_bytes() / span.geometry.stripe())
            .max(1);
        let stripes = self.next_stripe..span.stripes().end.min(self.next_stripe + count);
        let usable = map.shards_where(|holder| session.nodes.is_usable(holder)) & !self.failed;
        let turn = holders.rotate();
        let Some(shards) =
            choose_shards(span, &stripes, usable & !self.suspect, turn).or_else(|| choose_shards(span, &stripes, usable, turn))
        else {
            note_if_unusable(session, Direction::Read, map, span.geometry.data());
            let avoided = || Error::new(Kind::Unreachable, "ConnectionFailed", "too many drives have failed recently");
            return Err((None, self.last_error.take().unwrap_or_else(avoided)));
        };
        let lengths = (0..span.geometry.slots()).map(|shard| (shard, span.shard_bytes(shard, stripes.clone())));
        let lengths: Vec<(usize, u64)> = lengths.filter(|(shard, length)| shards >> shard & 1 == 1 && *length > 0).collect();
        let permit = permit(session, call, lengths.len()).map_err(|error| (None, error))?;
        let capacity = session.descriptors.capacity(Purpose::Holders);
        let _waiting = session
            .stagger
            .enter(call, lengths.len(), capacity)
            .map_err(|error| (None, error))?;
        let began = blocking::now();
        let paced = holders
            .pace(call, lengths.iter().map(|(_, length)| length).sum())
            .map_err(|error| (None, error))?;
        let has_spare = usable & !shards != 0 && !span.cuts(&stripes);
        let mut channels = Vec::with_capacity(lengths.len());
        for (shard, _) in lengths {
            let mut channel = Channel::new(session, call, map, shard).map_err(|error| (Some(shard), error))?;
            if has_spare {
                channel.expect_start_within(holders.latency() * LATE_FACTOR);
            }
            channel.request(map, &stripes, None).map_err(|error| (Some(shard), error))?;
            channels.push((channel, VecDeque::new()));
        }
        let requested_at = blocking::now();
        // Where this client has no spare, a node that relays the range can still use one.
        let grace = (map.holders.iter().flatten().count() > span.geometry.data()).then(|| grace(session));
        let lateness = Lateness::new(holders, channels.iter().map(|(channel, _)| channel.holder), grace);
        let trickle = Trickle::of_heads(holders);
        let heads = (0..channels.len()).try_for_each(|index| {
            receive(&mut channels, index, (&lateness, &trickle), |(channel, checksums), watch| {
                checksums_of(channel, map, &stripes, watch).map(|received| *checksums = received)
            })
        });
        let answered_at = blocking::now();
        holders.record_latency(answered_at.since(requested_at));
        heads.map(|()| Round {
            stripes,
            shards,
            channels,
            lateness,
            paced,
            latency: answered_at.since(began),
            answered_at,
            _permit: permit,
        })
    }
}

fn is_of_holder(error: &Error) -> bool {
    !matches!(error.kind, Kind::Cancelled | Kind::Denied) && !error.is_shortage() && !error.is_slow_link()
}

/// Lets `read` wait for one of the sources, while that is compared with the others.
fn receive<'a, T>(
    sources: &mut [Source<'a>],
    index: usize,
    (lateness, trickle): (&Lateness<'_>, &Trickle<'_>),
    read: impl FnOnce(&mut Source<'a>, Watch<'_>) -> Result<T>,
) -> std::result::Result<T, Failure> {
    let (before, rest) = sources.split_at_mut(index);
    let (source, after) = rest.split_first_mut().expect("the index is that of a source");
    let others = || before.iter().chain(&*after).map(|(channel, _)| channel);
    let late = lateness.watch(source.0.holder, Activity::Receiving, || others().map(Channel::backlog).collect());
    let link = trickle.watch(source.0.holder, || {
        others().map(|channel| (channel.holder, channel.backlog())).collect()
    });
    read(source, &|silence| link(silence).and_then(|()| late(silence))).map_err(|error| (Some(source.0.shard), error))
}

/// Reads the head of a response that must have the first blocks of these stripes, and at least one.
fn checksums_of(channel: &mut Channel<'_>, map: &ShardMap, stripes: &Range<u64>, watch: Watch<'_>) -> Result<VecDeque<u64>> {
    let head = channel.response(200, watch)?;
    let digits = head.get(CHECKSUMS_HEADER).unwrap_or_default().as_bytes().chunks(16);
    let lengths = stripes.clone().map(|index| map.span.in_block(channel.shard, index).len() as u64);
    let lengths: Vec<u64> = lengths.filter(|length| *length > 0).collect();
    let length = lengths.get(..digits.len().max(1)).map(|sent| Framing::Length(sent.iter().sum()));
    let checksums = digits.map(|digits| u64::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok());
    let checksums: Option<VecDeque<u64>> = checksums.collect();
    // A proxy may have dropped the length. The checksums do not depend on it.
    let is_plausible = length.is_some_and(|length| length == head.framing || !matches!(head.framing, Framing::Length(_)));
    let checksums = checksums.filter(|checksums| !checksums.is_empty() && is_plausible);
    checksums.ok_or_else(|| Error::malformed("the checksums or the length of a holder's response do not match its request"))
}
