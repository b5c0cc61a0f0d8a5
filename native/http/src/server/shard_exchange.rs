//! One request for a shard: it is answered and counted, or left to the core that owns its drive.

use crate::direct::request::granted_shard;
use crate::direct::transfer::{receive_blocks, send_blocks};
use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::objects::Objects;
use crate::server::exchange::{LINGER, Next, common_lines, refusal};
use crate::state::ServerState;
use crate::state::settings::failure_reply;
use crate::transport::input::Input;
use crate::transport::output::Output;
use bytes::Bytes;
use openlake_io::RemoteHandle;

/// Answers the request whose head is `bytes`. The error is the core that must do that; nothing was consumed then.
pub(super) async fn serve_shard<O: Objects>(
    state: &ServerState<O>,
    (input, output): (&mut Input, &Output),
    bytes: &mut [u8],
    excess: bool,
) -> Result<Next, RemoteHandle> {
    let Ok(head) = Head::parse(bytes) else { return Ok(Next::Close) };
    let (settings, counters) = (state.settings(), &state.counters.direct);
    let granted = match (refusal(state, &settings, &head, input, excess), state.objects.holder()) {
        (None, Some(store)) => granted_shard(store, &head, input.client()).map(|shard| (store, shard)),
        (Some(Err(failure)), _) => Err(failure),
        _ => Err(Failure::plain(code::AccessDenied)),
    };
    if let Some(core) = granted.as_ref().ok().and_then(|(_, shard)| shard.other_core.clone()) {
        return Err(core);
    }
    input.begin_body(head.framing, head.expects_continue);
    let id = state.new_request_id();
    let mut close = excess || !head.keep_alive || state.drain.leaving.get();
    let outcome = match granted {
        Ok((store, shard)) if head.method == "PUT" => receive_blocks(store, &shard, input).await.map(|length| {
            let mut counters = counters.borrow_mut();
            (counters.writes, counters.received_bytes) = (counters.writes + 1, counters.received_bytes + length);
            Reply::<O::Reader>::new(200).with(Content::Bytes(Bytes::new()))
        }),
        Ok((store, shard)) if input.is_done() => match send_blocks(store, shard, output, &common_lines(state, id.as_str(), close)).await {
            Ok(sent) => {
                state.drain.last_reply.set(state.runtime.now());
                let Ok(length) = sent else { return Ok(Next::Close) };
                let mut counters = counters.borrow_mut();
                (counters.reads, counters.sent_bytes) = (counters.reads + 1, counters.sent_bytes + length);
                return Ok(if close { Next::Linger(LINGER) } else { Next::Request });
            }
            Err(failure) => Err(failure),
        },
        Ok(_) => Err(Failure::new(code::InvalidRequest, "A request for blocks must have no body.")),
        Err(failure) => Err(failure),
    };
    let reply = outcome.unwrap_or_else(|failure| {
        let mut counters = counters.borrow_mut();
        *if failure.code == code::AccessDenied {
            &mut counters.denied
        } else {
            &mut counters.failed
        } += 1;
        failure_reply(&settings, &failure, head.target, id.as_str(), false)
    });
    close |= !input.is_done();
    input.end_expectation();
    let sent = output.send(reply, &common_lines(state, id.as_str(), close)).await;
    state.drain.last_reply.set(state.runtime.now());
    Ok(match sent {
        Err(_) => Next::Close,
        Ok(()) if close => Next::Linger(LINGER),
        Ok(()) => Next::Request,
    })
}
