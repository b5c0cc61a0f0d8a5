//! PutObject and UploadPart from a memory region.

use crate::auth::payload_hash::PayloadHash;
use crate::body::expected_digests::{ExpectedDigests, ValueIn};
use crate::body::offload::Digester;
use crate::body::payload::Payload;
use crate::errors::{Failure, code};
use crate::message::data_path::DataPath;
use crate::message::head::Framing;
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::put::put_object;
use crate::operations::upload_part::upload_part;
use crate::request::Request;
use crate::request::payload::refuse_above;
use crate::request::route::Operation;
use crate::state::ServerState;
use crate::transport::input::Input;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_checksum::{Hasher, sha256::Sha256};
use openlake_object::{BodyError, ClientRegion};
use std::rc::Rc;

const READS_IN_FLIGHT: usize = 4;

/// Runs the request's operation with this body.
pub(crate) async fn store<'c, O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    body: impl Future<Output = Result<Payload<'c>, Failure>>,
) -> Result<Reply<O::Reader>, Failure> {
    match request.operation {
        Operation::UploadPart { number } => upload_part(state, request, body, number).await,
        _ => put_object(state, request, body).await,
    }
}

/// The body of an upload, which is read from the client's region of `room` bytes within its credit.
pub(crate) fn payload<'c>(
    request: &Request<'_>,
    input: &'c mut Input,
    (client, room): (Rc<ClientRegion>, u64),
    limit: u64,
    digester: &Digester,
) -> Result<Payload<'c>, Failure> {
    // Some clients send the object's length and no body, others the length of an empty aws-chunked body.
    let announced = match (request.payload_hash, request.framing) {
        (PayloadHash::Streaming { .. }, _) | (_, Framing::None | Framing::Chunked) => 0,
        (_, Framing::Length(length)) => length,
    };
    if announced > 0 {
        input.expect_no_body();
    }
    let length = if announced > 0 { announced } else { room };
    refuse_above(limit, length)?;
    if length > room {
        let detail = format!("The memory region has {room} bytes, but Content-Length is {length}.");
        return Err(Failure::plain(code::InvalidRDMAToken).with_element("Detail", detail));
    }
    let expected = expected_in_region(ExpectedDigests::read(&request.fields, request.payload_hash)?);
    let read_bytes = client.transfer_bytes();
    let read = move |offset: u64| client.read(offset, (length - offset).min(read_bytes as u64) as usize);
    let reads = stream::iter((0..length).step_by(read_bytes)).map(read).buffered(READS_IN_FLIGHT);
    let source = reads.map_err(|error| BodyError {
        elements: vec![("Detail", error.to_string())],
        ..BodyError::new(code::RDMATransferFailed, "")
    });
    input.path = DataPath::Rdma;
    Ok(Payload::external(input, source.boxed_local(), length, expected, digester))
}

/// The expected digests of the region's bytes. SDKs also send digests of the empty HTTP body, which are ignored.
fn expected_in_region(mut expected: ExpectedDigests) -> ExpectedDigests {
    if !matches!(expected.payload_hash, PayloadHash::Whole(hash) if hash != Sha256::new().finish()) {
        expected.payload_hash = PayloadHash::Unsigned;
    }
    let is_of_nothing = match &expected.checksum {
        Some((algorithm, ValueIn::Header(value))) => *value == Hasher::new(*algorithm).finish(),
        _ => true,
    };
    if is_of_nothing {
        expected.checksum = None;
    }
    expected
}
