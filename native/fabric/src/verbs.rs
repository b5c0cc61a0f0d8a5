//! Queue pairs through libibverbs, the library for InfiniBand and RoCE NICs. `docs/internals/decisions/0028-libfabric.md` explains why it
//! is needed in addition to libfabric.
//!
//! ```text
//! connection.rs   a connected queue pair: its writes and completions, on a core's event loop
//!   parts.rs        the objects of one queue pair, in the order in which they must be closed
//!     ports.rs        selects the NIC and port for a peer
//!       library.rs      the loaded library
//!         abi.rs          its structures, as far as they are used
//! room.rs         how many queue pairs there may be, and how much memory they may have
//! ```

mod abi;
mod connection;
mod library;
mod parts;
mod ports;
mod room;

use crate::aside::aside;
use crate::error::FabricError;
use crate::queue_pair::{MakingPair, NoQueuePair, PairRequest, QueuePair, QueuePairs};
use crate::verbs::connection::WaitingPair;
use crate::verbs::library::Library;
use crate::verbs::parts::{Parts, staging_bytes};
use crate::verbs::ports::{Nic, Port, choose, open_nics};
use crate::verbs::room::Room;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The queue pairs of this process. Clones are handles to the same ones. Nothing is loaded before the first one is wanted.
#[derive(Clone)]
pub struct Verbs(Arc<State>);

struct State {
    /// The allowed NICs or interfaces. If empty, all are allowed.
    allowed: Vec<String>,
    traffic_class: u8,
    room: Arc<Room>,
    /// The open NICs.
    nics: Mutex<Vec<Arc<Nic>>>,
}

impl Verbs {
    /// `allowed` lists NICs or interfaces; if empty, all are allowed. `bytes` limits the total memory of all queue pairs.
    /// `traffic_class` marks their packets.
    pub fn new(allowed: Vec<String>, bytes: u64, traffic_class: u8) -> Verbs {
        Verbs(Arc::new(State {
            allowed,
            traffic_class,
            room: Room::new(bytes),
            nics: Mutex::default(),
        }))
    }

    /// Waits for a library that is being loaded: a process must not end meanwhile.
    pub fn settle(&self) {
        drop(self.0.nics());
    }
}

impl State {
    fn nics(&self) -> MutexGuard<'_, Vec<Arc<Nic>>> {
        self.nics.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The port for a peer. Rescans the NICs if no open one has a suitable port.
    fn port(&self, wish: &PairRequest) -> Result<Port, FabricError> {
        let mut nics = self.nics();
        if let Ok(port) = choose(&nics, &self.allowed, wish.peer) {
            return Ok(port);
        }
        *nics = Vec::new();
        *nics = open_nics(&Arc::new(Library::load()?))?;
        choose(&nics, &self.allowed, wish.peer)
    }

    fn make(&self, wish: &PairRequest) -> Result<Box<dyn QueuePair>, NoQueuePair> {
        let unsupported = |error: FabricError| NoQueuePair::Unsupported(error.0);
        let port = self.port(wish).map_err(unsupported)?;
        let share = self.room.take(&wish.user, staging_bytes(wish))?;
        match Parts::open(port, wish, share, self.traffic_class) {
            Ok(parts) => Ok(Box::new(WaitingPair::new(parts, wish.first_packet))),
            Err(error) => {
                // The NIC may have been reset, so the next request reopens it.
                self.nics().clear();
                Err(unsupported(error))
            }
        }
    }
}

impl QueuePairs for Verbs {
    fn make(&self, wish: PairRequest) -> MakingPair<'_> {
        let state = self.0.clone();
        Box::pin(async move {
            let made = aside(move || state.make(&wish)).await;
            made.unwrap_or_else(|error| Err(NoQueuePair::Unsupported(error.0)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::queue_pair::Direction;
    use openlake_io::{EngineKind, Runtime};

    #[test]
    fn without_a_nic_that_may_be_used_there_is_no_queue_pair() {
        let verbs = Verbs::new(vec!["no-such-card".to_owned()], 1 << 20, 0);
        let wish = PairRequest {
            user: "anna".to_owned(),
            peer: None,
            direction: Direction::ToPeer,
            bytes: 1,
            first_packet: 1,
        };
        let runtime = Runtime::new(EngineKind::Poll).expect("it works everywhere");
        for _ in 0..2 {
            let made = runtime.run(verbs.make(wish.clone())).map(drop);
            assert!(matches!(made, Err(NoQueuePair::Unsupported(_))), "{made:?}");
        }
        verbs.settle();
    }
}
