//! S3 over RDMA: docs/operating/rdma.md, "Writing a client". Each attempt has its own slot and token.

use crate::call::{Call, lock};
use crate::config::{Endpoint, Transport};
use crate::connection::Wait;
use crate::discovery;
use crate::error::{Error, Kind, Result};
use crate::nodes::Target;
use crate::object::{CRC64_HEADER, ObjectInfo, crc64_of, decode_crc64, encode_crc64};
use crate::pieces::Piece;
use crate::request::Request;
use crate::response::Response;
use crate::session::Session;
use crate::stats::{Reason, reason};
use crate::transports::{is_by_policy, lease, needs_trust, no_device, unavailable, wants_rdma};
use openlake_arena::{Buffer, DECLINES_TO_SUSPEND, Decline, Gpu, IF_TRUSTED_HEADER, Need, Obstacle, Rail, SlotLease, Witness};
use openlake_checksum::Crc64;
use openlake_codec::Head;
use std::sync::Arc;

/// The inner error: this attempt has not used RDMA.
type Attempted<T> = Result<std::result::Result<T, Obstacle>>;
type Attempt<'a, T> = &'a mut dyn FnMut(Wait<'_>, &Target, &mut SlotLease<'_>) -> Attempted<T>;
/// Validates a response, and returns the length of its range and its object.
type Describe<'a> = &'a dyn Fn(&Head, &Piece<'_>) -> Result<(u64, ObjectInfo)>;
/// May take the content of a GET that was declined for this reason, which saves `auto` another request.
type Salvage<'a> = &'a mut dyn FnMut(&mut Response<'_>, &mut Piece<'_>, Reason) -> Result<()>;

pub(crate) enum Outcome<T> {
    Moved(T),
    /// The transfer must take another path.
    Fallback(Reason),
}

/// The failed attempts of one request. Each rail gets enough of them to be suspended, so that the request reaches the next one.
struct Declines<'a, R>(Vec<(&'a R, Obstacle)>);

impl<R> Declines<'_, R> {
    /// The last obstacle, if `rail` has had all its attempts.
    fn exhaustion(&self, rail: &R) -> Option<&Obstacle> {
        let attempts = self.0.iter().filter(|(tried, _)| std::ptr::eq(*tried, rail)).count();
        self.0.last().filter(|_| attempts >= DECLINES_TO_SUSPEND).map(|(_, last)| last)
    }
}

pub(crate) fn select_rail<'a>(session: &'a Session, gpu: Option<&'static Gpu>) -> std::result::Result<&'a Rail, Obstacle> {
    let node = session.nodes.any_address().unwrap_or_else(|| session.config.endpoint.clone());
    session.transports.select(&session.config, &node, gpu)
}

/// Runs attempts with retries.
fn on_rail<T>(session: &Arc<Session>, call: &Call<'_>, request: &Request<'_>, need: Need, attempt: Attempt<'_, T>) -> Result<Outcome<T>> {
    let (transport, transports) = (session.config.transport, &session.transports);
    if !wants_rdma(transport, need.bytes) {
        return Ok(Outcome::Fallback(
            transports.reason_without_attempt(&session.config, need.bytes as u64),
        ));
    }
    // Another store may ignore the token, and store an upload as an empty object.
    let result = if discovery::features(session, call)?.is_openlake {
        on_any_rail(session, call, request, need, attempt)?
    } else {
        let message = "the server is not an OpenLake cluster, or it refused the credentials".to_owned();
        let reason = reason::UNSUPPORTED_SERVER;
        Err(Obstacle { reason, message })
    };
    *lock(&transports.unavailable) = result.as_ref().err().cloned();
    match result {
        Ok(value) => Ok(Outcome::Moved(value)),
        // A limit slows a job down, and must not end it.
        Err(obstacle) if transport == Transport::Auto || obstacle.reason == reason::RATE_LIMITED => Ok(Outcome::Fallback(obstacle.reason)),
        Err(obstacle) => Err(unavailable(transport, &obstacle.message)),
    }
}

fn on_any_rail<T>(session: &Session, call: &Call<'_>, request: &Request<'_>, need: Need, attempt: Attempt<'_, T>) -> Attempted<T> {
    let (is_auto, mut declines) = (session.config.transport == Transport::Auto, Declines::<Rail>(Vec::new()));
    let access = (request.bucket, request.method);
    loop {
        let rail = match select_rail(session, need.gpu) {
            Ok(rail) => rail,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        if let Some(obstacle) = declines.exhaustion(rail) {
            return Ok(Err(obstacle.clone()));
        }
        let avoidance = |target: &Target| rail.avoidance(&target.address.as_ref()?.host());
        // An explicit transport has no alternative, so it asks again.
        let foreseen = |target: &Target| {
            let obstacle = session.transports.policy_against(access).or_else(|| avoidance(target));
            obstacle.filter(|obstacle| is_auto || obstacle.reason == reason::RATE_LIMITED)
        };
        let is_avoided = |target: &Target| avoidance(target).is_some();
        let attempted = session.retry_avoiding(call, request, &is_avoided, &mut |wait, target| {
            if let Some(obstacle) = foreseen(target) {
                return Ok(Err(obstacle));
            }
            let mut lease = match lease(call, rail, need) {
                Ok(lease) => lease,
                Err(error) if error.kind == Kind::Cancelled => return Err(error),
                Err(error) => {
                    let obstacle = no_device(error.message);
                    rail.suspend(&obstacle);
                    return Ok(Err(obstacle));
                }
            };
            // The request that had the slot before may have been declined.
            match foreseen(target) {
                Some(obstacle) => Ok(Err(obstacle)),
                None => attempt(wait, target, &mut lease),
            }
        })?;
        let is_final = |obstacle: &Obstacle| match Decline::parse(obstacle.reason) {
            Some(decline) => is_auto || is_by_policy(decline),
            None => false,
        };
        match attempted {
            Err(obstacle) if !is_final(&obstacle) => declines.0.push((rail, obstacle)),
            attempted => return Ok(attempted),
        }
    }
}

/// Sends a request with a token for `length` bytes. Without a node's response, the lease stays exposed, so dropping it revokes the slot.
/// `on_decline` gets a successful response that names a reason for not using the token.
fn exchange(
    session: &Session,
    (wait, target): (Wait<'_>, &Target),
    lease: &mut SlotLease<'_>,
    (request, length): (Request<'_>, usize),
    on_decline: &mut dyn FnMut(&mut Response<'_>, Reason) -> Result<()>,
) -> Attempted<Head> {
    let mut request = request.with_token(lease.expose(length), lease.credit_bytes());
    if needs_trust(&session.config) {
        request = request.header(IF_TRUSTED_HEADER, "1");
    }
    // A node needs up to 20 s to find an endpoint unreachable, which must not look like a node that hangs.
    let timeout = if lease.is_proven() { wait.timeout } else { session.config.timeout };
    let (unreachable, nodes) = session.nodes.count_unreachable();
    let host = target.address.as_ref().map(Endpoint::host);
    let witness = Witness {
        node: host.as_deref(),
        nodes: nodes - unreachable,
    };
    let report = |decline: Option<Decline>, detail: &str| {
        let reason = decline.map_or(reason::DECLINED, Decline::name);
        let message = format!("a node declined the transfer: {detail}");
        let obstacle = Obstacle { reason, message };
        session.transports.note_policy((request.bucket, request.method), &obstacle);
        if !lease.is_closed() && decline != Some(Decline::RateLimited) {
            lease.report_decline(witness, &obstacle);
        }
        obstacle
    };
    let mut has_responded = false;
    let is_wanted = |_: u64| wait.call.check().is_ok() && !lease.is_closed();
    let call = Call::new(Some(&is_wanted));
    let call = &call;
    let result = session.send_once(Wait { call, timeout, ..wait }, target, &request, &mut |response| {
        has_responded = true;
        if response.head.has("x-amz-rdma-reply", &response.head.status.to_string()) {
            return Ok(Ok(response.head.clone()));
        }
        let decline = response.decline();
        let obstacle = report(decline, response.head.get("x-amz-rdma-detail").unwrap_or("it gave no reason"));
        decline.map_or(Ok(()), |decline| on_decline(response, decline.name()))?;
        Ok(Err(obstacle))
    });
    let is_settled = has_responded
        || result
            .as_ref()
            .is_err_and(|error| error.kind == Kind::Unreachable || error.is_from_s3());
    let result = match result {
        Err(error) if error.status == 501 || error.code == "RDMATransferFailed" => Ok(Err(report(error.decline, &error.message))),
        result => result,
    };
    if is_settled {
        lease.settle();
    }
    let closed = || {
        let message = "the RDMA endpoint was closed because another request got no response";
        Error::new(Kind::Transient, "EndpointClosed", message)
    };
    match result {
        Ok(Ok(head)) => {
            lease.report_success(witness);
            Ok(Ok(head))
        }
        Ok(Err(_)) if lease.is_closed() && session.config.transport != Transport::Auto => Err(closed()),
        Err(error) if error.kind == Kind::Cancelled && wait.call.check().is_ok() => Err(closed()),
        result => result,
    }
}

/// Reads a piece, and returns its object, length and CRC.
pub(crate) fn get(
    session: &Arc<Session>,
    call: &Call<'_>,
    request: &Request<'_>,
    piece: &mut Piece<'_>,
    (describe, salvage): (Describe<'_>, Salvage<'_>),
) -> Result<Outcome<(ObjectInfo, u64, u64)>> {
    let need = Need {
        bytes: piece.length as usize,
        gpu: piece.gpu(),
        allows_direct: true,
    };
    on_rail(session, call, request, need, &mut |wait, target, lease| {
        let mut on_decline = |response: &mut Response<'_>, reason| match session.config.transport {
            Transport::Auto => salvage(response, piece, reason),
            _ => Ok(()),
        };
        let head = match exchange(session, (wait, target), lease, (request.clone(), need.bytes), &mut on_decline)? {
            Ok(head) => head,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        let (length, info) = describe(&head, &*piece)?;
        let expected = head.get("x-amz-rdma-checksum-crc64nvme").and_then(decode_crc64);
        let expected = expected.ok_or_else(|| Error::malformed("the response has no x-amz-rdma-checksum-crc64nvme"))?;
        let mut is_intact = None;
        // Before the copy: afterward, it could see late bytes that the copy has missed.
        if lease.is_direct() {
            let is_visible = head.has("x-openlake-rdma-visible", "true");
            is_intact = lease.verify(length as usize, is_visible, |bytes| crc64_of(&[bytes]) == expected)?;
        }
        let mut crc = Crc64::new();
        lease.scatter(length as usize, piece.targets(), &mut |bytes| crc.update(bytes))?;
        if !lease.is_direct() {
            is_intact = Some(crc.finish() == expected);
        }
        if is_intact == Some(false) {
            return Err(Error::corrupt());
        }
        let counters = &session.counters;
        counters.rdma_received_bytes.add(length);
        counters.gpu_direct_bytes.add(if lease.is_direct() { length } else { 0 });
        counters.unverified_bytes.add(if is_intact.is_none() { length } else { 0 });
        Ok(Ok((info, length, expected)))
    })
}

/// Uploads the concatenation of `sources`. The slot is in host memory, where the CPU computes the checksum.
pub(crate) fn put(session: &Arc<Session>, call: &Call<'_>, request: &Request<'_>, sources: &[Buffer<'_>]) -> Result<Outcome<ObjectInfo>> {
    let need = Need {
        bytes: sources.iter().map(Buffer::len).sum(),
        gpu: sources.iter().find_map(Buffer::gpu),
        allows_direct: false,
    };
    on_rail(session, call, request, need, &mut |wait, target, lease| {
        let bytes = lease.gather(sources)?;
        let crc64 = session.config.upload_checksums.then(|| crc64_of(&[bytes]));
        let mut request = request.clone().data(&[]);
        if let Some(crc64) = crc64 {
            request = request.header(CRC64_HEADER, encode_crc64(crc64));
        }
        let head = match exchange(session, (wait, target), lease, (request, need.bytes), &mut |_, _| Ok(()))? {
            Ok(head) => head,
            Err(obstacle) => return Ok(Err(obstacle)),
        };
        let info = ObjectInfo::of_write(&head, need.bytes as u64)?;
        session.counters.rdma_sent_bytes.add(info.size);
        Ok(Ok(ObjectInfo { crc64, ..info }))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rail_has_its_own_attempts() {
        let (near, far, mut declines) = ("near", "far", Declines(Vec::new()));
        for rail in [&near, &far] {
            for _ in 0..DECLINES_TO_SUSPEND {
                assert_eq!(declines.exhaustion(rail), None);
                declines.0.push((rail, no_device(String::new())));
            }
            assert!(declines.exhaustion(rail).is_some());
        }
    }
}
