//! Moves the bytes of one PutObject or UploadPart: chooses the transport, and counts the bytes for it.

use crate::call::Call;
use crate::config::Transport;
use crate::direct;
use crate::error::Result;
use crate::holders::Direction;
use crate::object::{CRC64_HEADER, ObjectInfo, crc64_of, encode_crc64};
use crate::rdma::{self, Outcome};
use crate::request::Request;
use crate::session::Session;
use crate::stats::{
    Reason,
    reason::{RATE_LIMITED, SMALL_TRANSFER},
};
use openlake_arena::Buffer;
use openlake_arena::engine::Staged;
use std::sync::Arc;

/// Uploads `sources` with a PutObject or UploadPart request. The result has their size and, if checksums are enabled, their CRC.
pub(crate) fn upload(session: &Arc<Session>, call: &Call<'_>, request: Request<'_>, sources: &[Buffer<'_>]) -> Result<ObjectInfo> {
    let info = match rdma::put(session, call, &request, sources)? {
        Outcome::Moved(info) => info,
        Outcome::Fallback(reason) => {
            let gpu = sources.iter().find_map(Buffer::gpu);
            let staged = gpu.map(|gpu| Staged::new(gpu, sources, &|| call.check())).transpose()?;
            let slices: Vec<&[u8]> = match &staged {
                Some(staged) => staged.slices(),
                None => sources.iter().filter_map(Buffer::host).collect(),
            };
            upload_as_body(session, call, request.instead_of_rdma(reason), &slices, reason)?
        }
    };
    call.add_progress(info.size);
    Ok(info)
}

/// `reason`: why it does not use RDMA.
fn upload_as_body<'a>(
    session: &Session,
    call: &Call<'_>,
    mut request: Request<'a>,
    slices: &[&'a [u8]],
    reason: Reason,
) -> Result<ObjectInfo> {
    let size: u64 = slices.iter().map(|slice| slice.len() as u64).sum();
    let crc64 = session.config.upload_checksums.then(|| crc64_of(slices));
    if let Some(crc64) = crc64 {
        request = request.header(CRC64_HEADER, encode_crc64(crc64));
    }
    let request = request.data(slices);
    // A PutObject commits, and a part does not.
    let is_offered = !request.commits && direct::is_offered_for(session, call, Direction::Write, size)?;
    let info = direct::with_fallback(session, Direction::Write, is_offered, |offers_direct| {
        if offers_direct {
            return direct::upload::upload_part(session, call, request.clone(), size, reason);
        }
        let why_relayed = || match (request.commits, session.config.transport) {
            _ if reason == RATE_LIMITED => reason,
            (false, _) => direct::why_relayed(session, Direction::Write, size, false),
            // An object of one part is never direct.
            (true, Transport::Direct) => SMALL_TRANSFER,
            (true, _) => reason,
        };
        session.send(call, &request, &mut |response| {
            let info = ObjectInfo::of_write(&response.head, size)?;
            session.counters.sent_over_http(size, response.why_relayed(why_relayed()));
            Ok(info)
        })
    })?;
    Ok(ObjectInfo { crc64, ..info })
}
