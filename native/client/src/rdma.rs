//! S3 over RDMA: docs/operating/rdma.md, "Writing a client". Each attempt has its own slot and token.

use crate::call::{Call, lock};
use crate::config::Transport;
use crate::connection::Wait;
use crate::discovery;
use crate::error::{Error, Kind, Result};
use crate::nodes::Target;
use crate::object::{CRC64_HEADER, ObjectInfo, crc64_of, decode_crc64, encode_crc64};
use crate::pieces::Piece;
use crate::request::Request;
use crate::session::Session;
use crate::transports::{lease, unavailable, wants_rdma};
use openlake_arena::{Buffer, Gpu, Need, Rail, SlotLease};
use openlake_checksum::Crc64;
use openlake_codec::Head;
use std::sync::Arc;

/// One request tries a new endpoint or another NIC this often.
const MAX_DECLINES: usize = 3;

type Attempt<'a, T> = &'a mut dyn FnMut(Wait<'_>, &Target, &mut SlotLease<'_>) -> Result<T>;
/// Validates a response, and returns the length of its range and its object.
type Describe<'a> = &'a dyn Fn(&Head, &Piece<'_>) -> Result<(u64, ObjectInfo)>;

fn declined(reason: &str) -> Error {
    Error::new(Kind::Declined, "TransportUnavailable", reason)
}

/// The error is the reason why there is none.
pub(crate) fn select_rail<'a>(session: &'a Session, gpu: Option<&'static Gpu>) -> std::result::Result<&'a Rail, String> {
    let node = session.nodes.any_address().unwrap_or_else(|| session.config.endpoint.clone());
    session.transports.select(&session.config, &node, gpu)
}

/// Runs attempts with retries. `None`: the transfer must use HTTP.
fn on_rail<T>(session: &Arc<Session>, call: &Call<'_>, request: &Request<'_>, need: Need, attempt: Attempt<'_, T>) -> Result<Option<T>> {
    let transport = session.config.transport;
    if !wants_rdma(transport, need.bytes) {
        return Ok(None);
    }
    // Another store may ignore the token, and store an upload as an empty object.
    let is_openlake = discovery::features(session, call)?.is_openlake;
    let mut reason = "the server is not an OpenLake cluster, or it refused the credentials".to_owned();
    for _ in (0..MAX_DECLINES).filter(|_| is_openlake) {
        let rail = match select_rail(session, need.gpu) {
            Ok(rail) => rail,
            Err(why) => {
                reason = why;
                break;
            }
        };
        let result = session.retry(call, request, &mut |wait, target| {
            let mut lease = lease(call, rail, need).map_err(|error| {
                if error.kind == Kind::Cancelled {
                    return error;
                }
                rail.suspend(&error.message);
                declined(&error.message)
            })?;
            attempt(wait, target, &mut lease)
        });
        match result {
            Err(error) if error.kind == Kind::Declined => reason = error.message,
            result => {
                *lock(&session.transports.unavailable) = None;
                return result.map(Some);
            }
        }
    }
    let error = unavailable(transport, &reason);
    *lock(&session.transports.unavailable) = Some(reason);
    if transport == Transport::Auto { Ok(None) } else { Err(error) }
}

/// Sends a request with a token for `length` bytes. Without a node's response, the lease stays exposed, so dropping it revokes the slot.
fn exchange(
    session: &Session,
    wait: Wait<'_>,
    target: &Target,
    lease: &mut SlotLease<'_>,
    request: Request<'_>,
    length: usize,
) -> Result<Head> {
    let request = request.with_token(lease.expose(length), lease.credit_bytes());
    // A node needs up to 20 s to find an endpoint unreachable, which must not look like a node that hangs.
    let timeout = if lease.is_proven() { wait.timeout } else { session.config.timeout };
    let result = {
        let is_wanted = |_: u64| wait.call.check().is_ok() && !lease.is_closed();
        let call = Call::new(Some(&is_wanted));
        session.send_once(Wait { call: &call, timeout }, target, &request, &mut |response| {
            Ok(response.head.clone())
        })
    };
    if result
        .as_ref()
        .err()
        .is_none_or(|error| error.kind == Kind::Unreachable || error.is_from_s3())
    {
        lease.settle();
    }
    let reason = match result {
        Ok(head) if head.has("x-amz-rdma-reply", &head.status.to_string()) => {
            lease.report_success();
            return Ok(head);
        }
        Ok(head) => head.get("x-amz-rdma-detail").unwrap_or("it gave no reason").to_owned(),
        Err(error) if error.status == 501 || error.code == "RDMATransferFailed" => error.message,
        Err(error) if error.kind == Kind::Cancelled && wait.call.check().is_ok() => String::new(),
        Err(error) => return Err(error),
    };
    if lease.is_closed() {
        let message = "the RDMA endpoint was closed because another request got no response";
        return Err(Error::new(Kind::Transient, "EndpointClosed", message));
    }
    let reason = format!("a node declined the transfer: {reason}");
    lease.report_decline(&reason);
    Err(declined(&reason))
}

/// Reads a piece, and returns its object, length and CRC.
pub(crate) fn get(
    session: &Arc<Session>,
    call: &Call<'_>,
    request: &Request<'_>,
    piece: &mut Piece<'_>,
    describe: Describe<'_>,
) -> Result<Option<(ObjectInfo, u64, u64)>> {
    let need = Need {
        bytes: piece.length as usize,
        gpu: piece.gpu(),
        allows_direct: true,
    };
    on_rail(session, call, request, need, &mut |wait, target, lease| {
        let head = exchange(session, wait, target, lease, request.clone(), need.bytes)?;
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
        lease.scatter::<Error>(length as usize, piece.targets(), &mut |bytes| {
            crc.update(bytes);
            Ok(())
        })?;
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
        Ok((info, length, expected))
    })
}

/// Uploads the concatenation of `sources`. The slot is in host memory, where the CPU computes the checksum.
pub(crate) fn put(session: &Arc<Session>, call: &Call<'_>, request: &Request<'_>, sources: &[Buffer<'_>]) -> Result<Option<ObjectInfo>> {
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
        let head = exchange(session, wait, target, lease, request, need.bytes)?;
        let info = ObjectInfo::of_write(&head, need.bytes as u64)?;
        session.counters.rdma_sent_bytes.add(info.size);
        Ok(ObjectInfo { crc64, ..info })
    })
}
