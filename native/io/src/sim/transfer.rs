//! Receives and sends.

use crate::engine::{Output, Token};
use crate::memory::buffer::AlignedBuffer;
use crate::sim::event::Event;
use crate::sim::handle::End;
use crate::sim::node::Pending;
use crate::sim::state::State;
use bytes::Bytes;
use std::collections::VecDeque;
use std::io;

impl State {
    pub(crate) fn submit_receive(&mut self, number: u32, token: Token, end: End, buffer: AlignedBuffer) {
        let Some(state) = self
            .connections
            .get_mut(&end.connection)
            .map(|connection| &mut connection.ends[end.side])
        else {
            return self.complete(number, token, Err(io::ErrorKind::ConnectionReset.into()));
        };
        if state.receive.is_some() {
            let text = "another receive is in flight on this socket";
            return self.complete(number, token, Err(io::Error::new(io::ErrorKind::AlreadyExists, text)));
        }
        state.receive = Some(token);
        if let Some(node) = self.nodes.get_mut(&number) {
            node.pending.insert(token, Pending::Receive { end, buffer });
        }
        self.serve_receive(end);
    }

    /// Completes a waiting receive, if there is something to receive.
    pub(crate) fn serve_receive(&mut self, end: End) {
        let Some(connection) = self.connections.get_mut(&end.connection) else {
            return;
        };
        let state = &mut connection.ends[end.side];
        let pipe = &mut connection.pipes[1 - end.side];
        let is_over = pipe.ended || state.shut || state.error.is_some();
        let (Some(number), Some(token)) = (state.node, state.receive) else {
            return;
        };
        if pipe.unread() == 0 && !is_over {
            return;
        }
        let Some(node) = self.nodes.get_mut(&number) else { return };
        let Some(Pending::Receive { mut buffer, .. }) = node.pending.remove(&token) else {
            return;
        };
        state.receive = None;
        let result = match state.error {
            Some(kind) => Err(kind.into()),
            None if pipe.unread() > 0 => {
                let count = pipe.take(&mut buffer, &mut self.random);
                Ok(Output::Received(buffer, count))
            }
            None => Ok(Output::Received(buffer, 0)),
        };
        self.complete(number, token, result);
        self.pump(End {
            connection: end.connection,
            side: 1 - end.side,
        });
    }

    pub(crate) fn submit_send(&mut self, number: u32, token: Token, end: End, buffers: Vec<Bytes>, sends_all: bool) {
        let Some(state) = self
            .connections
            .get_mut(&end.connection)
            .map(|connection| &mut connection.ends[end.side])
        else {
            return self.complete(number, token, Err(io::ErrorKind::ConnectionReset.into()));
        };
        if state.send.is_some() {
            let text = "another send is in flight on this socket";
            return self.complete(number, token, Err(io::Error::new(io::ErrorKind::AlreadyExists, text)));
        }
        state.send = Some(token);
        let buffers = buffers.into_iter().filter(|buffer| !buffer.is_empty()).collect();
        if let Some(node) = self.nodes.get_mut(&number) {
            node.pending.insert(token, Pending::Send { end, buffers, sends_all });
        }
        self.pump(end);
    }

    /// Sends as much of a waiting send as fits into the congestion window, and completes it after the last byte.
    pub(crate) fn pump(&mut self, end: End) {
        let Some(connection) = self.connections.get(&end.connection) else {
            return;
        };
        let state = &connection.ends[end.side];
        let (Some(number), Some(token)) = (state.node, state.send) else {
            return;
        };
        let is_over = state.shut || connection.pipes[end.side].finished;
        let failure = state.error.or(is_over.then_some(io::ErrorKind::BrokenPipe));
        let Some(node) = self.nodes.get_mut(&number) else { return };
        let Some(Pending::Send { buffers, sends_all, .. }) = node.pending.get_mut(&token) else {
            return;
        };
        let sends_all = *sends_all;
        let mut buffers = std::mem::take(buffers);
        let before: usize = buffers.iter().map(Bytes::len).sum();
        if failure.is_none() {
            self.push_pieces(end, &mut buffers);
        }
        let sent = before - buffers.iter().map(Bytes::len).sum::<usize>();
        if failure.is_none() && !buffers.is_empty() && (sends_all || sent == 0) {
            if let Some(Pending::Send { buffers: rest, .. }) = self.nodes.get_mut(&number).and_then(|node| node.pending.get_mut(&token)) {
                *rest = buffers;
            }
            return;
        }
        if let Some(node) = self.nodes.get_mut(&number) {
            node.pending.remove(&token);
        }
        if let Some(connection) = self.connections.get_mut(&end.connection) {
            connection.ends[end.side].send = None;
        }
        let output = if sends_all { Output::Done } else { Output::Sent(sent) };
        let result = failure.map_or(Ok(output), |kind| Err(kind.into()));
        self.complete(number, token, result);
    }

    fn push_pieces(&mut self, end: End, buffers: &mut VecDeque<Bytes>) {
        while let Some(front) = buffers.front_mut() {
            let Some(pipe) = self.connections.get(&end.connection).map(|connection| &connection.pipes[end.side]) else {
                return;
            };
            if !pipe.has_room_for(front.len()) {
                return;
            }
            let piece = pipe.cut(front, &mut self.random);
            if front.is_empty() {
                buffers.pop_front();
            }
            self.push_piece(end, piece, false);
        }
    }

    pub(crate) fn push_piece(&mut self, end: End, bytes: Bytes, last: bool) {
        let Some((from, to)) = self.route(end) else { return };
        let mut arrival = self.now + self.latency(from, to);
        for node in [from, to].into_iter().filter(|_| from != to) {
            let node = self.nodes.get_mut(&node);
            arrival += node.map_or(0, |node| node.slow.link_delay(self.now, end, bytes.len()));
        }
        let Some(connection) = self.connections.get_mut(&end.connection) else {
            return;
        };
        let pipe = &mut connection.pipes[end.side];
        let arrival = pipe.push(bytes, arrival, last);
        if self.options.port.is_some() && from != to {
            let piece = pipe.hold_last();
            let (connection, side) = (end.connection, end.side);
            self.events.push(arrival, Event::Port { connection, side, piece });
            return;
        }
        if !std::mem::replace(&mut pipe.delivering, true) {
            self.events.push(
                arrival,
                Event::Deliver {
                    connection: end.connection,
                    side: end.side,
                },
            );
        }
    }

    /// The nodes of an end and its peer.
    pub(crate) fn route(&self, end: End) -> Option<(u32, u32)> {
        let ends = &self.connections.get(&end.connection)?.ends;
        ends[end.side].node.zip(ends[1 - end.side].node)
    }
}
