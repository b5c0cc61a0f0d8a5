//! IAM and STS requests: `POST /` with a form that names the action. The control plane authorizes and runs them.
//!
//! Their signatures cover the hash of the body, which is not in a header, so the body is read first.

use crate::access::admit::note_user;
use crate::access::authorize::authorize_for_control;
use crate::access::identify::{identify, note_use};
use crate::errors::{Failure, code};
use crate::message::encoding::hex;
use crate::message::head::Head;
use crate::message::reply::Reply;
use crate::objects::Objects;
use crate::operations::forward::forward;
use crate::request::Request;
use crate::state::ServerState;
use crate::state::settings::Settings;
use crate::transport::input::Input;
use bytes::BytesMut;
use openlake_checksum::sha256;

/// The longest policies of IAM have some KiB, and escapes triple them.
const FORM_BYTES: usize = 128 * 1024;
const HASH: &str = "x-amz-content-sha256";

/// Authenticates an IAM or STS request and forwards it to the control plane.
pub(crate) async fn ask_by_query<O: Objects>(
    state: &ServerState<O>,
    settings: &Settings,
    head: &Head<'_>,
    id: &str,
    input: &mut Input,
) -> Result<Reply<O::Reader>, Failure> {
    let mut form = BytesMut::new();
    while let Some(piece) = input.next().await.map_err(|_| Failure::plain(code::IncompleteBody).closing())? {
        if form.len() + piece.len() > FORM_BYTES {
            let message = format!("The body of an IAM or STS request may have at most {FORM_BYTES} bytes.");
            return Err(Failure::new(code::MaxMessageLengthExceeded, message).closing());
        }
        form.extend_from_slice(&piece);
    }
    let hash = hex(&sha256::digest(&form));
    let mut head = head.clone();
    head.headers.retain(|(name, _)| *name != HASH);
    head.headers.push((HASH, &hash));
    let signer = identify(state, settings, &head).await?;
    let now_seconds = state.runtime.wall_ms() / 1000;
    let mut request = Request::authenticate(&head, id, &settings.tables.domains, &settings.keys, signer, now_seconds)?;
    request.note_sender(input, &settings.tables.account);
    note_user(&request.caller, input);
    note_use(state, settings, &head, &request.caller, now_seconds);
    if !request.caller.is_anonymous() {
        authorize_for_control(state, &request, input.client()).await?;
    }
    request.received = Some(form.freeze());
    forward(state, settings, &request, input).await
}
