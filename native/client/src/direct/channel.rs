//! A connection to the holder of one shard, with at most one request in flight.

use super::lateness::{Backlog, COMPLETE};
use crate::body::Body;
use crate::call::{Call, lock};
use crate::connection::{Connection, UNWATCHED, Wait, Watch};
use crate::error::{Error, Kind, Result};
use crate::nodes::Target;
use crate::pool::{Pool, Reuse};
use crate::response::{MAX_CONTINUE_WAIT, Response, read_continue, read_final_head};
use crate::session::Session;
use openlake_codec::Head;
use openlake_direct::{BLOCKS_HEADER, GRANT_HEADER, Holder, SHARD_PATH, ShardMap};
use openlake_io::blocking;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// The least time for which a holder may be late. By default it allows for a retransmission timeout of TCP.
pub(super) fn grace(session: &Session) -> Duration {
    session.config.timeout / 120
}

/// Dropping it aborts its connection, unless [`Channel::release`] has returned that to the pool.
pub(super) struct Channel<'a> {
    session: &'a Session,
    /// The timeout if no other holder can take over: that of a request which another node can.
    wait: Wait<'a>,
    /// The timeout for connecting, and for the head of a response.
    start_timeout: Duration,
    pub(super) shard: usize,
    pub(super) holder: Holder,
    /// `None`: the member's own address is used.
    storage: Option<Arc<Target>>,
    pool: Arc<Pool>,
    connection: Option<Connection>,
    /// The head of the request in flight, if the server may have closed the connection before it.
    repeatable: Option<String>,
    /// Of the last final response.
    body: Option<Body>,
}

impl<'a> Channel<'a> {
    pub(super) fn new(session: &'a Session, call: &'a Call<'a>, map: &ShardMap, shard: usize) -> Result<Channel<'a>> {
        let holder = map.holders[shard].ok_or_else(|| Error::malformed(format!("shard {shard} has no holder")))?;
        let timeout = session.config.timeout / 6;
        let storage = session.nodes.storage_of(holder);
        let pool = match &storage {
            Some(storage) => Arc::clone(&storage.pool),
            None => session.nodes.holders.pool(holder).unwrap_or_default(),
        };
        Ok(Channel {
            session,
            wait: Wait::new(call, timeout),
            start_timeout: timeout,
            shard,
            holder,
            connection: pool.take(&session.config.endpoint.name, Reuse::Oldest),
            storage,
            pool,
            repeatable: None,
            body: None,
        })
    }

    /// Shortens the wait for a holder that another can replace.
    pub(super) fn expect_start_within(&mut self, timeout: Duration) {
        self.start_timeout = timeout.max(grace(self.session)).min(self.wait.timeout);
    }

    /// Sends the head of a request. With `length` it is a PUT, whose body must wait for 100 Continue.
    pub(super) fn request(&mut self, map: &ShardMap, stripes: &Range<u64>, length: Option<u64>) -> Result<()> {
        let (method, framing) = match length {
            None => ("GET", "accept-encoding: identity\r\n".to_owned()),
            Some(length) => ("PUT", format!("content-length: {length}\r\nexpect: 100-continue\r\n")),
        };
        let (host, blocks) = (
            self.session.config.endpoint.host(),
            format!("{} {} {}", self.shard, stripes.start, stripes.end - stripes.start),
        );
        let grant = &map.grant;
        let head = format!(
            "{method} {SHARD_PATH} HTTP/1.1\r\nhost: {host}\r\n{GRANT_HEADER}: {grant}\r\n{BLOCKS_HEADER}: {blocks}\r\n{framing}\r\n"
        );
        self.finish_response();
        self.repeatable = None;
        if let Some(connection) = &mut self.connection
            && connection.send(self.wait, head.as_bytes(), &[]).is_ok()
        {
            self.repeatable = Some(head);
            return Ok(());
        }
        self.send_on_new_connection(&head)
    }

    /// Closes the connection unless it can carry another request.
    fn finish_response(&mut self) {
        if let (Some(body), Some(connection)) = (self.body.take(), &mut self.connection)
            && !body.finish(connection, self.wait)
        {
            self.connection = None;
        }
    }

    fn send_on_new_connection(&mut self, head: &str) -> Result<()> {
        // Only a node of the cluster can serve a grant, so a read needs no check. A write must not send its bytes to another server.
        self.connect(!head.starts_with("GET"))?;
        self.with_connection(UNWATCHED, |connection, wait| connection.send(wait, head.as_bytes(), &[]))
    }

    fn connect(&mut self, checks_cluster: bool) -> Result<()> {
        self.connection = None;
        let unknown = || Error::wrong_cluster("its address is unknown");
        let (address, cluster) = self.session.nodes.holders.address(self.holder).ok_or_else(unknown)?;
        let address = self.storage.as_ref().and_then(|storage| storage.address.clone()).unwrap_or(address);
        // A handshake and the check of the cluster take several round trips.
        let timeout = self.wait.timeout.min(self.start_timeout * 4);
        let (session, wait) = (self.session, Wait { timeout, ..self.wait });
        let connected = match checks_cluster {
            true => session.connect_to_node(wait, &address, &cluster),
            false => session.connect(wait, &address, &session.config.endpoint),
        };
        self.connection = Some(connected.map_err(|error| self.blame(error))?);
        Ok(())
    }

    /// The head of the next response, if it has this status.
    pub(super) fn response(&mut self, status: u16, watch: Watch<'_>) -> Result<Head> {
        let timeout = self.start_timeout;
        let head = self.watched(watch, |connection, wait| match status {
            100 => read_continue(connection, Wait { timeout, ..wait }),
            _ => read_final_head(connection, Wait { timeout, ..wait }, "GET"),
        });
        let head = match (head, self.repeatable.take()) {
            // A server may close an idle connection at any time, which is not a failure.
            (Err(error), Some(request)) if error.kind == Kind::Disconnected => {
                self.send_on_new_connection(&request)?;
                return self.response(status, watch);
            }
            (head, _) => head.map_err(|error| self.blame_for_response(status, error))?,
        };
        if head.status == status {
            self.body = (!head.is_interim()).then(|| Body::new(&head));
            return Ok(head);
        }
        let refusal = self.with_connection(UNWATCHED, |connection, wait| Ok(Response::new(head, connection, wait).error("GET")))?;
        // A refused grant ends the transfer, unless the address has passed to another cluster: then only this holder has failed.
        if refusal.kind == Kind::Denied {
            self.connect(true)?;
        }
        Err(self.blame(refusal))
    }

    /// The index of the first channel whose response has begun. Each comes with the status that it expects, and the first has waited
    /// longest.
    pub(super) fn first_to_respond(channels: &mut [(&mut Channel<'_>, u16)], watch: Watch<'_>) -> Result<usize> {
        let (oldest, status) = (&channels[0].0, channels[0].1);
        let (call, timeout) = match status {
            100 => (oldest.wait.call, oldest.start_timeout.min(MAX_CONTINUE_WAIT)),
            _ => (oldest.wait.call, oldest.start_timeout),
        };
        let (session, storage) = (oldest.session, oldest.storage.clone());
        let watch = &|silence| check_route(session, storage.as_deref(), silence).and_then(|()| watch(silence));
        let connections = channels.iter_mut().map(|(channel, _)| channel.connection.as_mut());
        let mut connections: Vec<&mut Connection> = connections.collect::<Option<_>>().ok_or_else(Error::closed)?;
        Connection::first_with_input(
            &mut connections,
            Wait {
                watch,
                ..Wait::new(call, timeout)
            },
        )
        .map_err(|error| channels[0].0.blame_for_response(status, error))
    }

    pub(super) fn send(&mut self, slices: &[&[u8]], watch: Watch<'_>) -> Result<()> {
        self.with_connection(watch, |connection, wait| connection.send(wait, &[], slices))
    }

    /// Fills `target` from the body of the response.
    pub(super) fn fill(&mut self, mut target: &mut [u8], watch: Watch<'_>) -> Result<()> {
        let mut body = self.body.take().ok_or_else(Error::closed)?;
        self.with_connection(watch, |connection, wait| {
            while !target.is_empty() {
                match body.read(connection, wait, target)? {
                    0 => return Err(body.too_short()),
                    count => target = &mut std::mem::take(&mut target)[count..],
                }
            }
            Ok(())
        })?;
        self.body = Some(body);
        Ok(())
    }

    pub(super) fn backlog(&self) -> Backlog {
        match &self.body {
            Some(body) if body.is_read() => COMPLETE,
            _ => self.connection.as_ref().map_or(0, Connection::backlog),
        }
    }

    /// The response was read to its end.
    pub(super) fn release(mut self) {
        self.finish_response();
        if let Some(connection) = self.connection.take() {
            self.session.nodes.holders.record_response(self.holder);
            self.pool
                .keep(&self.session.config.endpoint.name, self.session.descriptors.park(connection));
        }
    }

    fn with_connection<T>(&mut self, watch: Watch<'_>, transfer: impl FnOnce(&mut Connection, Wait<'_>) -> Result<T>) -> Result<T> {
        self.watched(watch, transfer).map_err(|error| self.blame(error))
    }

    fn watched<T>(&mut self, watch: Watch<'_>, transfer: impl FnOnce(&mut Connection, Wait<'_>) -> Result<T>) -> Result<T> {
        let watch = &|silence| check_route(self.session, self.storage.as_deref(), silence).and_then(|()| watch(silence));
        transfer(self.connection.as_mut().ok_or_else(Error::closed)?, Wait { watch, ..self.wait })
    }

    fn blame_for_response(&self, status: u16, error: Error) -> Error {
        match (status, error.kind) {
            (100, _) if error.is_avoidable() => self.blame(error.about("no 100 Continue")),
            (100, Kind::TimedOut) => self.blame(Error::no_continue(&error)),
            _ => self.blame(error),
        }
    }

    fn blame(&self, error: Error) -> Error {
        if error.is_shortage() || error.is_slow_link() {
            return error;
        }
        let holders = &self.session.nodes.holders;
        let is_silent = matches!(error.kind, Kind::TimedOut | Kind::Unreachable);
        if is_silent && lock(&holders.own_link).is_limit(blocking::now(), self.holder.node) {
            return holders.give_up_on_link();
        }
        if error.is_node_failure() || error.is_gateway_failure() {
            holders.record_failure(self.holder);
            // A late holder says nothing about the network.
            let storage = self.storage.iter().filter(|_| !error.is_late());
            storage.for_each(|storage| storage.record_failure(&error));
        }
        error.about(&format!("drive {} of node-{}", self.holder.drive, self.holder.node))
    }
}

fn check_route(session: &Session, storage: Option<&Target>, silence: Duration) -> Result<()> {
    storage.map_or(Ok(()), |storage| session.check_route(storage, silence))
}

impl Drop for Channel<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take() {
            connection.abort();
        }
    }
}
