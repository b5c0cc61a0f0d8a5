//! A network of queue pairs in memory, with one client: what the server writes to it, and what it writes to the server.

use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::{LocalBoxFuture, pending};
use openlake_fabric::{
    Arrival, Connecting, Connection, FabricError, MakingPair, NoQueuePair, PairAddress, PairMemory, PairRequest, QueuePair, QueuePairs,
};
use openlake_io::Runtime;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

/// Where the client's memory begins, and its key.
const MEMORY: PairMemory = PairMemory { address: 0x1000, key: 42 };

#[derive(Clone, Copy, Default, PartialEq)]
pub enum Fault {
    #[default]
    None,
    /// The second write fails.
    Breaks,
    /// Writes never complete.
    Hangs,
}

#[derive(Default)]
pub struct State {
    /// The client's memory.
    pub memory: Vec<u8>,
    /// The marks that came with writes into it, and how much was there then.
    pub marks: Vec<(u32, u64)>,
    pub written: u64,
    /// What the client writes into the server's memory, and with which mark.
    pub upload: Option<(u32, Vec<u8>)>,
    pub fault: Fault,
    /// Instead of a queue pair.
    pub refusal: Option<NoQueuePair>,
    pub wishes: Vec<PairRequest>,
    pub peers: Vec<PairAddress>,
    /// Queue pairs that are there.
    pub pairs: u64,
}

#[derive(Clone, Default)]
pub struct Network(Arc<Mutex<State>>);

struct Pair {
    network: Network,
    wish: PairRequest,
}

struct Connected {
    pair: Pair,
    runtime: Runtime,
}

impl Network {
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no test panics with it")
    }
}

impl QueuePairs for Network {
    fn make(&self, wish: PairRequest) -> MakingPair<'_> {
        let mut state = self.state();
        state.wishes.push(wish.clone());
        if let Some(refusal) = state.refusal.clone() {
            return async move { Err(refusal) }.boxed_local();
        }
        state.pairs += 1;
        let pair = Pair {
            network: self.clone(),
            wish,
        };
        async move { Ok(Box::new(pair) as Box<dyn QueuePair>) }.boxed_local()
    }
}

impl Drop for Pair {
    fn drop(&mut self) {
        self.network.state().pairs -= 1;
    }
}

impl QueuePair for Pair {
    fn address(&self) -> PairAddress {
        PairAddress {
            gid: [7; 16],
            lid: 3,
            port: 1,
            number: 0x99,
            first_packet: self.wish.first_packet,
        }
    }
    fn memory(&self) -> PairMemory {
        PairMemory { address: 0xabc, key: 0xde }
    }
    fn connect(self: Box<Self>, runtime: &Runtime, peer: PairAddress) -> Connecting {
        self.network.state().peers.push(peer);
        let runtime = runtime.clone();
        async move { Ok(Box::new(Connected { pair: *self, runtime }) as Box<dyn Connection>) }.boxed_local()
    }
}

impl Connection for Connected {
    fn write(&mut self, to: PairMemory, bytes: Bytes, mark: Option<u32>) -> LocalBoxFuture<'_, Result<(), FabricError>> {
        assert_eq!(to.key, MEMORY.key);
        let mut state = self.pair.network.state();
        match state.fault {
            Fault::Hangs => return pending().boxed_local(),
            Fault::Breaks if state.written > 0 => return async { Err(FabricError("it broke".to_owned())) }.boxed_local(),
            _ => {}
        }
        let start = (to.address - MEMORY.address) as usize;
        state.memory[start..start + bytes.len()].copy_from_slice(&bytes);
        state.written += bytes.len() as u64;
        let written = state.written;
        state.marks.extend(mark.map(|mark| (mark, written)));
        async { Ok(()) }.boxed_local()
    }
    fn arrival(&mut self) -> LocalBoxFuture<'_, Result<Arrival, FabricError>> {
        async {
            loop {
                if let Some((mark, bytes)) = &self.pair.network.state().upload {
                    let bytes = bytes.len() as u64;
                    return Ok(Arrival { mark: *mark, bytes });
                }
                self.runtime.sleep(Duration::from_millis(1)).await;
            }
        }
        .boxed_local()
    }
    fn close(self: Box<Self>) -> LocalBoxFuture<'static, Result<Bytes, FabricError>> {
        let upload = self.pair.network.state().upload.take();
        async move { Ok(upload.map(|(_, bytes)| bytes.into()).unwrap_or_default()) }.boxed_local()
    }
}
