//! The idle connections to one server. Requests and direct transfers share those of a node.

use crate::call::lock;
use crate::connection::{Connection, MAX_IDLE};
use crate::descriptors::Parked;
use openlake_io::{Instant, blocking};
use std::collections::VecDeque;
use std::sync::Mutex;

const MAX_IDLE_CONNECTIONS: usize = 64;

struct Idle {
    server_name: String,
    since: Instant,
    connection: Parked<Connection>,
}

/// Which idle connection to take.
#[derive(Clone, Copy)]
pub(crate) enum Reuse {
    /// Lets the others expire.
    Newest,
    /// Uses all in turn, and so all the cores that serve them.
    Oldest,
}

/// Oldest first.
#[derive(Default)]
pub(crate) struct Pool(Mutex<VecDeque<Idle>>);

impl Pool {
    pub(crate) fn take(&self, server_name: &str, reuse: Reuse) -> Option<Connection> {
        let (mut idle, now) = (lock(&self.0), blocking::now());
        let expired = idle.partition_point(|entry| now.since(entry.since) >= MAX_IDLE);
        idle.drain(..expired);
        loop {
            let is_usable = |entry: &Idle| entry.server_name == server_name;
            let index = match reuse {
                Reuse::Newest => idle.iter().rposition(is_usable),
                Reuse::Oldest => idle.iter().position(is_usable),
            };
            if let Some(connection) = Connection::unpark(idle.remove(index?)?.connection) {
                return Some(connection);
            }
        }
    }

    pub(crate) fn keep(&self, server_name: &str, connection: Parked<Connection>) {
        let mut idle = lock(&self.0);
        if idle.len() == MAX_IDLE_CONNECTIONS {
            idle.pop_front();
        }
        idle.push_back(Idle {
            server_name: server_name.to_owned(),
            since: blocking::now(),
            connection,
        });
    }

    pub(crate) fn close(&self) {
        lock(&self.0).clear();
    }
}
