//! Runs a prepared transfer: connects the queue pairs and moves the bytes. The reply is sent when the client may reuse its memory.

use crate::access::admit::attribute_transfer;
use crate::access::authorize::{authorize, hide_missing_key};
use crate::errors::{Failure, code};
use crate::message::data_path::DataPath;
use crate::message::encoding::base64;
use crate::message::fields::Fields;
use crate::message::reply::{Content, Reply};
use crate::message::uri::{Address, split_target};
use crate::metrics::kind::RequestKind;
use crate::objects::{ObjectReader, Objects};
use crate::operations::get::get_object_by;
use crate::operations::object_reply::VERSION_ID;
use crate::rdma::pieces::Pieces;
use crate::rdma::queue_pairs::headers::Readiness;
use crate::rdma::upload;
use crate::request::Request;
use crate::state::ServerState;
use crate::state::rdma_sessions::{Claim, Refusal, Session};
use crate::state::settings::Settings;
use crate::transport::input::Input;
use crate::transport::sender::NamedObject;
use bytes::Bytes;
use futures_util::future::{Either, select};
use openlake_checksum::{Algorithm, Hasher};
use openlake_fabric::{FabricError, PairMemory};
use openlake_io::Runtime;
use openlake_object::Purpose;
use std::pin::pin;
use std::time::Duration;

/// A transfer in flight.
struct Transfer {
    session: Session,
    claim: Claim,
    runtime: Runtime,
    /// The timeout for each step of the transfer.
    timeout: Duration,
}

/// Runs the transfer, and responds as the operation that it represents.
pub(crate) async fn ready<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
    input: &mut Input,
) -> (RequestKind, Result<Reply<O::Reader>, Failure>) {
    let claimed = Readiness::read(&request.fields).and_then(|client| {
        let sessions = state.queue_pairs.borrow().1.clone();
        let claimed = sessions.claim(client.session, &request.access_key, client.cookie);
        claimed.map(|claimed| (client, claimed)).map_err(refused)
    });
    let (client, (mut session, claim)) = match claimed {
        Ok(claimed) => claimed,
        Err(failure) => return (RequestKind::Refused, Err(failure)),
    };
    session.peer.number = client.number;
    let kind = session.kind;
    let address = split_target(&session.target).and_then(|(path, _)| Address::parse(path));
    input.sender.object = address.ok().map(|address| NamedObject {
        bucket: address.bucket.unwrap_or_default(),
        key: String::from_utf8_lossy(&address.key.unwrap_or_default()).into_owned(),
        version: None,
    });
    let transfer = Transfer {
        session,
        claim,
        runtime: state.runtime.clone(),
        timeout: Duration::from_millis(settings.tables.limits.body_timeout_ms.into()),
    };
    let outcome = match kind {
        RequestKind::GetObject => send(state, request, input, client.memory, transfer).await,
        _ => store(state, settings, request, input, transfer).await,
    };
    (kind, outcome)
}

/// GetObject: writes the range into the client's memory.
async fn send<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &Input,
    memory: Option<PairMemory>,
    transfer: Transfer,
) -> Result<Reply<O::Reader>, Failure> {
    let (client, name) = (input.client(), "x-amz-rdma-mr-rkey");
    let memory = memory.ok_or_else(|| Failure::argument(name, "", format!("{name} must name the memory for the object.")))?;
    let (offset, size, cookie) = (transfer.session.offset, transfer.session.size, transfer.session.cookie);
    let range = format!("bytes={offset}-{}", offset + size - 1);
    // Keep the headers for policies and the customer-provided key. Drop conditions, which could leave nothing to send.
    let is_kept = |name: &str| name.starts_with("x-amz-") || ["user-agent", "referer"].contains(&name);
    let kept = request.fields.iter().filter(|(name, _)| is_kept(name));
    let pairs = kept.chain([("range", range.as_str())]);
    let fields = Fields::of_form(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())).collect());
    let object = request.representing("GET", &transfer.session.target, fields)?;
    authorize(state, &object, client.without_tls())
        .await
        .map_err(|failure| object.describe(failure))?;
    attribute_transfer(state, &object, input).await;
    let mut content = match get_object_by(state, &object, None, (Purpose::Reply, client)).await {
        Ok(content) => content,
        Err(failure) => return Err(object.describe(hide_missing_key(state, &object, failure).await)),
    };
    let mut pieces = Pieces::of(&mut content);
    if pieces.length != size {
        return Err(Failure::new(code::InvalidRange, "The object was replaced by a shorter one."));
    }
    let checksum = match transfer.write(&mut pieces, memory).await {
        Ok(checksum) => checksum,
        // The read failed; a failed transfer has other codes.
        Err(failure) if failure.code == code::ServiceUnavailable => {
            let failure = failure.or_cache_miss(object.object(&state.objects).await?.0);
            return Err(object.describe(hide_missing_key(state, &object, failure).await));
        }
        Err(failure) => return Err(failure),
    };
    let mut reply = Reply::new(200).with(Content::Bytes(Bytes::new()));
    (reply.moved_bytes, reply.path) = (size, DataPath::Rdma);
    reply.object_bytes = content.object_bytes;
    for name in ["etag", VERSION_ID] {
        if let Some(value) = content.value(name) {
            reply.header(name, value);
        }
    }
    reply.header("x-amz-rdma-checksum", &format!("CRC64NVME {}", base64(&checksum)));
    Ok(report(reply, cookie, size))
}

/// PutObject or UploadPart: the client writes into this server's memory, which is then stored.
async fn store<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    request: &Request<'_>,
    input: &mut Input,
    transfer: Transfer,
) -> Result<Reply<O::Reader>, Failure> {
    let (size, cookie) = (transfer.session.size, transfer.session.cookie);
    let object = request.representing("PUT", &transfer.session.target, request.fields.clone())?;
    authorize(state, &object, input.client().without_tls())
        .await
        .map_err(|failure| object.describe(failure))?;
    attribute_transfer(state, &object, input).await;
    let (bytes, claim) = transfer.receive(input).await?;
    let limit = settings.tables.limits.object_bytes;
    let request = &object;
    let body = async move { upload::payload(request, input, upload::Source::received(bytes), limit, &state.digester) };
    // This runs the prepared operation: `representing` ignores headers that were added since, such as those of a copy.
    let stored = upload::store(state, request, body).await;
    // A request to cancel the transfer is answered only now, when its outcome is final.
    drop(claim);
    Ok(report(stored.map_err(|failure| object.describe(failure))?, cookie, size))
}

/// Adds the protocol's headers for a successful transfer.
fn report<R>(mut reply: Reply<R>, cookie: u32, size: u64) -> Reply<R> {
    let etag = reply.value("etag").map(|etag| etag.trim_matches('"').to_owned());
    reply.header("x-amz-rdma-reply", "200");
    reply.header("x-amz-rdma-cookie", &format!("{cookie:08x}"));
    reply.header("x-amz-rdma-bytes-transferred", &size.to_string());
    if let Some(etag) = etag {
        reply.header("x-amz-rdma-etag", &etag);
    }
    reply
}

impl Transfer {
    /// Writes everything into the client's memory, and returns its checksum. The last write comes with the cookie, by which the client knows
    /// that all has arrived.
    async fn write<R: ObjectReader>(self, pieces: &mut Pieces<R>, memory: PairMemory) -> Result<Vec<u8>, Failure> {
        let Transfer {
            session,
            mut claim,
            runtime,
            timeout,
        } = self;
        let connecting = session.pair.connect(&runtime, session.peer);
        let mut connection = wait(&runtime, timeout, &mut claim, connecting).await?;
        let mut checksum = Hasher::new(Algorithm::Crc64Nvme);
        let mut write_all = async || {
            while let Some((start, bytes)) = pieces.next().await? {
                checksum.update(&bytes);
                let to = PairMemory {
                    address: memory.address.wrapping_add(start),
                    ..memory
                };
                let is_last = start + bytes.len() as u64 == session.size;
                let written = connection.write(to, bytes, is_last.then_some(session.cookie));
                wait(&runtime, timeout, &mut claim, written).await?;
            }
            Ok(())
        };
        let written = write_all().await;
        if written.is_err() {
            // Nothing may reach the client's memory after the reply.
            let _ = connection.close().await;
        }
        written.map(|()| checksum.finish())
    }

    /// Waits until the client has written everything, and returns it. The transfer is over when it is stored.
    async fn receive(self, input: &mut Input) -> Result<(Bytes, Claim), Failure> {
        let Transfer {
            session,
            mut claim,
            runtime,
            timeout,
        } = self;
        let connecting = session.pair.connect(&runtime, session.peer);
        let mut connection = wait(&runtime, timeout, &mut claim, connecting).await?;
        let arrived = match select(pin!(wait(&runtime, timeout, &mut claim, connection.arrival())), pin!(input.end())).await {
            Either::Left((arrived, _)) => arrived,
            Either::Right(_) => Err(failed("the client closed its connection")),
        };
        // From here on the client can't change the bytes.
        let closed = connection.close().await;
        let (arrival, bytes) = (arrived?, closed.map_err(failed)?);
        if (arrival.mark, arrival.bytes) != (session.cookie, session.size) {
            let text = |bytes: u64, cookie: u32| format!("{bytes} bytes with the cookie {cookie:08x}");
            // The message is also a reason that is counted, so it is always the same.
            return Err(failed("the client's write does not match the announced size and cookie")
                .with_element("Announced", text(session.size, session.cookie))
                .with_element("Written", text(arrival.bytes, arrival.mark)));
        }
        Ok((bytes, claim))
    }
}

/// Waits for a part of the transfer, unless the client takes too long or cancels it.
async fn wait<T>(
    runtime: &Runtime,
    timeout: Duration,
    claim: &mut Claim,
    part: impl Future<Output = Result<T, FabricError>>,
) -> Result<T, Failure> {
    let wanted = async {
        match select(pin!(part), pin!(claim.cancelled())).await {
            Either::Left((done, _)) => done.map_err(failed),
            Either::Right(_) => Err(Failure::new(code::RDMASessionConflict, "The client cancelled the transfer.")),
        }
    };
    match runtime.timeout(timeout, wanted).await {
        Ok(outcome) => outcome,
        Err(_) => Err(Failure::new(
            code::RDMATransferTimeout,
            format!("The transfer made no progress for {} s.", timeout.as_secs()),
        )),
    }
}

fn failed(reason: impl ToString) -> Failure {
    Failure::new(code::RDMATransferFailed, reason.to_string())
}

fn refused(reason: Refusal) -> Failure {
    match reason {
        Refusal::Absent => Failure::plain(code::RDMASessionConflict),
        Refusal::Foreign => Failure::new(
            code::AccessDenied,
            "This session was prepared by another user or with another cookie.",
        ),
    }
}
