//! Runs a GetObject, PutObject or UploadPart that has an RDMA token.

use crate::errors::{Failure, code};
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::rdma::download::download;
use crate::rdma::negotiate::{MOVED, Proposal, REPLY, negotiate, refusal, token_of};
use crate::rdma::upload::{payload, store};
use crate::request::Request;
use crate::request::route::Operation;
use crate::state::ServerState;
use crate::transport::input::Input;
use openlake_fabric::{DECLINED_HEADER, Decline};
use openlake_object::{Body, ClientRegion};
use std::cell::{Cell, OnceCell};
use std::rc::Rc;

/// `limit` is the maximum size of an upload.
pub(crate) async fn transfer<O: Objects>(
    state: &ServerState<O>,
    request: &Request<'_>,
    input: &mut Input,
    limit: u64,
) -> Result<Reply<O::Reader>, Failure> {
    if let Operation::GetObject { part } = request.operation {
        return download(state, request, input, part).await;
    }
    let (length, opened) = (&Cell::new(0), &OnceCell::<Rc<ClientRegion>>::new());
    let body = async move {
        let token = token_of(request)?;
        match negotiate(state, request, input, token).await? {
            Proposal::Accepted(accepted) => {
                let client = opened.get_or_init(|| accepted.client(&state.runtime)).clone();
                let region = (client, accepted.remote.length);
                payload(request, input, region, limit, &state.digester).inspect(|body| length.set(body.length()))
            }
            Proposal::Declined(decline, reason) => {
                let declined = Failure::plain(code::RDMANotSupported).with_element("Detail", reason);
                Err(refusal(token, decline).fold(declined, |failure, (name, value)| failure.with_header(name, value.to_owned())))
            }
        }
    };
    let stored = store(state, request, body).await;
    if let Some(client) = opened.get() {
        // A failed upload leaves reads in flight. A failed read has failed the upload already.
        let _ = client.close().await;
    }
    let mut reply = stored.map_err(|failure| match failure.code {
        code::RDMATransferFailed => failure.with_header(DECLINED_HEADER, Decline::TransferFailed.name().to_owned()),
        _ => failure,
    })?;
    reply.header(REPLY, "200");
    reply.header(MOVED, &length.get().to_string());
    Ok(reply)
}
