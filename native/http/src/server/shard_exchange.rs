//! One request for a shard: it is answered and counted.

use crate::direct::request::granted_shard;
use crate::direct::transfer::{receive_blocks, send_blocks};
use crate::errors::{Failure, code};
use crate::message::head::Head;
use crate::message::reply::{Content, Reply};
use crate::objects::Objects;
use crate::server::abort::cause_of;
use crate::server::exchange::{LINGER, Next, common_lines, refusal};
use crate::state::ServerState;
use crate::state::settings::failure_reply;
use crate::transport::input::Input;
use crate::transport::output::Output;
use crate::transport::timer::Timer;
use bytes::Bytes;
use openlake_qos::User;

/// Answers the request whose head is `bytes`.
pub(super) async fn serve_shard<O: Objects>(
    state: &ServerState<O>,
    (input, output): (&mut Input, &Output),
    bytes: &mut [u8],
    (timer, excess): (&Timer, bool),
) -> Next {
    let Ok(head) = Head::parse(bytes) else { return Next::Close };
    let (settings, counters) = (state.settings(), &state.counters.direct);
    let holder = state.objects.holder().ok_or_else(|| Failure::plain(code::AccessDenied));
    let granted = holder.and_then(|store| Ok((store, granted_shard(store, &head, input.client())?)));
    let signer = granted.as_ref().ok().and_then(|(_, shard)| shard.signer());
    let excess = state.is_excess_for(timer, signer.unwrap_or_default(), excess);
    let granted = match refusal(state, &settings, &head, input, excess) {
        None => granted,
        Some(refusal) => Err(refusal.err().unwrap_or_else(|| Failure::plain(code::AccessDenied))),
    };
    input.begin_body(head.framing, head.expects_continue);
    if granted.is_ok() {
        let user = match signer {
            Some(record) => state.signers.user_of_record(&state.objects, record).await,
            None => Some(User::ROOT),
        };
        input.account.user.set(user.unwrap_or_default());
    }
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
                // Not logged, because a client abandons the holders that it has hedged.
                let sent = sent.inspect_err(|error| state.counters.aborts.borrow_mut().add(cause_of(error)));
                let Ok(length) = sent else { return Next::Close };
                let mut counters = counters.borrow_mut();
                (counters.reads, counters.sent_bytes) = (counters.reads + 1, counters.sent_bytes + length);
                return if close { Next::Linger(LINGER) } else { Next::Request };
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
    match sent {
        Err(_) => Next::Close,
        Ok(()) if close => Next::Linger(LINGER),
        Ok(()) => Next::Request,
    }
}
