//! One connection: its requests are read and answered one after the other, until it ends or moves to another core.

use crate::load::meter::Meter;
use crate::objects::Objects;
use crate::server::exchange::{LINGER_HEAD, Next, refuse_head, serve_request};
use crate::server::handover::hand_over;
use crate::server::shard_exchange::serve_shard;
use crate::state::ServerState;
use crate::state::transfer_cores::Assignment;
use crate::transport::input::{HeadEnd, Input};
use crate::transport::opening::{HeadTimeouts, open};
use crate::transport::output::Output;
use crate::transport::read_buffer::ReadBuffer;
use crate::transport::stream::Stream;
use crate::transport::timer::Timer;
use bytes::Bytes;
use futures_util::FutureExt;
use openlake_io::Socket;
use openlake_object::Requester;
use std::future::ready;
use std::rc::Rc;
use std::time::Duration;

/// The number of connections beyond the limit that still get a 503 or the answer to a probe. One more closes the oldest. Probes send their
/// request immediately, so they are answered before that.
const EXCESS_CONNECTIONS: usize = 64;
/// How long such a connection may take to send a request.
const EXCESS_TIMEOUT: Duration = Duration::from_secs(1);

/// Serves a connection to its end.
pub(crate) async fn serve<O: Objects>(state: Rc<ServerState<O>>, socket: Socket) {
    let timer = state.timers.add();
    let excess = !state.give_place(&timer);
    if excess {
        state.excess.join(&timer, EXCESS_CONNECTIONS);
    }
    let tls = state.settings().tables.tls.clone();
    let opened = match &tls {
        None => Some((Stream::plain(socket.clone()), ReadBuffer::new())),
        Some(tls) => open(&state.runtime, &socket, tls, &timer, head_timeouts(&state, excess)).await,
    };
    let Some((stream, held)) = opened else {
        return socket.shutdown();
    };
    drop(socket);
    serve_stream(&state, (stream, held), timer, excess, None).await;
}

/// Serves a connection that another core has handed over. `held` begins with the request that it has not answered.
pub(crate) async fn resume<O: Objects>(state: Rc<ServerState<O>>, opened: (Stream, ReadBuffer), assignment: Assignment) {
    serve_stream(&state, opened, state.timers.add(), false, Some(assignment)).await;
}

async fn serve_stream<O: Objects>(
    state: &ServerState<O>,
    (stream, held): (Stream, ReadBuffer),
    timer: Rc<Timer>,
    mut excess: bool,
    mut assignment: Option<Assignment>,
) {
    let meter = Meter::new(&state.runtime, state.subjects.tally.clone());
    let mut input = Input::new(state.runtime.clone(), stream.clone(), timer.clone(), held, meter.clone());
    let output = Output::new(state.runtime.clone(), stream.clone(), timer.clone(), meter);
    let is_waiting = move || ready(stream.is_open()).boxed_local();
    let requester = Requester::new(&state.runtime, state.stalls.borrow().clone(), is_waiting);
    let mut head = Vec::with_capacity(1024);
    loop {
        timer
            .body_timeout
            .set(Duration::from_millis(state.settings().tables.limits.body_timeout_ms.into()));
        let HeadTimeouts { idle, arrival } = head_timeouts(state, excess);
        let arrived = input.read_head(&mut head, idle, arrival).await;
        // Another connection may have become idle, or this one may have just been evicted.
        excess = arrived.is_ok() && !state.give_place(&timer);
        let mut next = match arrived {
            Ok(()) => serve_request(state, &mut input, &output, &mut head, (&timer, excess), &requester).await,
            Err(HeadEnd::Quiet) => {
                output.flush().await;
                input.end_session().await;
                Next::Close
            }
            Err(HeadEnd::Slow) => {
                let _ = output
                    .send_bytes(vec![Bytes::from_static(
                        b"HTTP/1.1 408 Request Timeout\r\ncontent-length: 0\r\nconnection: close\r\n\r\n",
                    )])
                    .await;
                Next::Linger(LINGER_HEAD)
            }
            Err(HeadEnd::Bad(error)) => refuse_head(state, &output, error.into()).await,
        };
        if matches!(next, Next::Shard) {
            let cores = state.transfer_cores.get().filter(|_| assignment.is_none());
            match cores.and_then(|(cores, own)| cores.assign(*own)) {
                Some((assignment, Some(core))) => {
                    output.flush().await;
                    drop((output, requester));
                    let (stream, mut held) = input.into_stream();
                    held.give_back(&head);
                    state.counters.direct.borrow_mut().handovers += 1;
                    return Box::pin(hand_over(&core, stream, held, assignment)).await;
                }
                Some((own, None)) => assignment = Some(own),
                None => {}
            }
            let account = input.account.clone();
            let shard = Box::pin(serve_shard(state, (&mut input, &output), &mut head, (&timer, excess)));
            next = account.run(shard).await;
        }
        match next {
            Next::Request => {}
            Next::Linger(time) => {
                input.linger(time).await;
                break;
            }
            Next::Close | Next::Shard => break,
        }
    }
    output.stream().socket().shutdown();
}

/// The timeouts for a request's head. `excess` means that the connection is beyond the limit.
fn head_timeouts<O>(state: &ServerState<O>, excess: bool) -> HeadTimeouts {
    let settings = state.settings();
    let limits = &settings.tables.limits;
    let most = if excess { EXCESS_TIMEOUT } else { Duration::MAX };
    HeadTimeouts {
        idle: most.min(Duration::from_millis(limits.idle_timeout_ms.into())),
        arrival: most.min(Duration::from_millis(limits.head_timeout_ms.into())),
    }
}
