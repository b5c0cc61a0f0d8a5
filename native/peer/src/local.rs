//! Calls the drives of this node: directly on the core that owns the drive, and through a posted closure from other cores.
//!
//! A drive never moves between cores. Each core has a thread-local registry in which posted closures look up their drive.

use crate::SlotId;
use crate::codec::RequestEnvelope;
use foldhash::HashMap;
use futures_channel::oneshot;
use openlake_drive::{Answer, ClientRequest, Drive, ExpectedShard, ReadCall, Request, Route, WriteId};
use openlake_io::{RemoteHandle, Runtime};
use std::cell::RefCell;
use std::future::Future;
use std::pin::Pin;
use std::rc::{Rc, Weak};
use std::task::{Context, Poll, Waker};

/// A pending response.
pub type Answering = Pin<Box<dyn Future<Output = Answer>>>;

/// Serves a slot on the core that owns its drive.
pub trait SlotServer {
    /// Handles one request. The work continues even if the caller stops waiting.
    fn handle(&self, route: Route, request: Request) -> Answering;
    /// The same for a request that may be dropped before its work begins, once its call has ended.
    fn handle_call(&self, route: Route, request: Request, _call: Option<ReadCall>) -> Answering {
        self.handle(route, request)
    }
    /// Answers at once what needs no waiting; `None`: it has to be handled.
    fn answer_in_memory(&self, _route: Route, _request: &Request) -> Option<Answer> {
        None
    }
    /// Handles a request of a client that has a grant.
    fn serve_client(&self, _route: Route, _request: ClientRequest) -> Answering {
        Box::pin(std::future::ready(Answer::Gone))
    }
    /// The shard that such a client may supply.
    fn expected_shard(&self, _write_id: WriteId) -> Option<ExpectedShard> {
        None
    }
    /// The drive's generation: counts the drives that the slot has had.
    fn generation(&self) -> u32;
}

impl SlotServer for Drive {
    fn handle(&self, route: Route, request: Request) -> Answering {
        self.handle_routed(route, request)
    }
    fn handle_call(&self, route: Route, request: Request, call: Option<ReadCall>) -> Answering {
        Drive::handle_call(self, route, request, call)
    }
    fn answer_in_memory(&self, route: Route, request: &Request) -> Option<Answer> {
        self.answer_routed_in_memory(route, request)
    }
    fn serve_client(&self, route: Route, request: ClientRequest) -> Answering {
        Drive::serve_client(self, route, request)
    }
    fn expected_shard(&self, write_id: WriteId) -> Option<ExpectedShard> {
        Drive::expected_shard(self, write_id)
    }
    fn generation(&self) -> u32 {
        self.identity().generation
    }
}

/// A drive of this node, as one core reaches it.
#[derive(Clone)]
pub struct LocalDrive {
    pub slot: SlotId,
    /// The drive itself, on the core that owns it.
    pub drive: Option<Rc<dyn SlotServer>>,
    /// The handle through which other cores reach the owning core.
    pub owner: RemoteHandle,
}

/// Which drive of which node of which cluster: one thread may run several, under simulation.
pub type Address = ([u8; 16], u32, SlotId);

/// A drive's answer and its generation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Reply {
    pub generation: u32,
    pub answer: Answer,
}

thread_local! {
    static REGISTER: RefCell<HashMap<Address, Weak<dyn SlotServer>>> = RefCell::default();
}

/// Registers a drive of this core for calls from other cores, replacing any earlier one at that address.
pub fn register(address: Address, server: &Rc<dyn SlotServer>) {
    REGISTER.with_borrow_mut(|register| register.insert(address, Rc::downgrade(server)));
}

/// Unregisters a drive, unless another drive has replaced it.
pub fn unregister(address: &Address, server: &Rc<dyn SlotServer>) {
    REGISTER.with_borrow_mut(|register| {
        if register
            .get(address)
            .is_some_and(|known| Weak::ptr_eq(known, &Rc::downgrade(server)))
        {
            register.remove(address);
        }
    });
}

/// A drive of this core.
pub fn find(address: &Address) -> Option<Rc<dyn SlotServer>> {
    REGISTER.with_borrow(|register| register.get(address).and_then(Weak::upgrade))
}

/// The reply of a drive of this core, if it needs no waiting. On `None`, use [`start`].
pub fn reply_in_memory(drive: &LocalDrive, envelope: &RequestEnvelope, request: &Request) -> Option<Reply> {
    let server = drive.drive.as_ref()?;
    let own = server.generation();
    if !matches_generation(envelope.generation, own) {
        return None;
    }
    let answer = server.answer_in_memory(envelope.route, request)?;
    Some(Reply { generation: own, answer })
}

/// Calls a drive of this node. `done` gets the reply, synchronously if it is ready.
pub fn start(
    runtime: &Runtime,
    drive: &LocalDrive,
    address: Address,
    envelope: &RequestEnvelope,
    (mut request, call): (Request, Option<ReadCall>),
    done: impl FnOnce(Reply) + 'static,
) {
    if let Request::OpenIntake(shard) = &mut request {
        shard.signer = envelope.fence.and_then(|fence| fence.signer).map_or(0, |signer| signer.id);
    }
    let RequestEnvelope { generation, route, .. } = *envelope;
    if let Some(server) = &drive.drive {
        let own = server.generation();
        if let Some(answer) = wrong_generation(&address, generation, own) {
            return done(Reply { generation: own, answer });
        }
        // Poll once inline, so that a cache hit needs no task. Slower requests get their own task, which cannot be canceled halfway.
        // Its first poll registers its waker.
        let mut answering = server.handle_call(route, request, call);
        match answering.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            Poll::Ready(answer) => done(Reply { generation: own, answer }),
            Poll::Pending => runtime.spawn(async move {
                done(Reply {
                    generation: own,
                    answer: answering.await,
                })
            }),
        }
        return;
    }
    let (sender, receiver) = oneshot::channel();
    drive.owner.post(Box::new(move |runtime| {
        let Some(server) = find(&address) else {
            let answer = Answer::Wrong(format!("node {} closed its drive for {}", address.1, address.2));
            let _ = sender.send(Reply { generation: 0, answer });
            return;
        };
        let own = server.generation();
        // Only reads may overtake the tasks of earlier requests: a commit mark must not arrive before the prepare that it releases.
        let at_once = || matches!(request, Request::Read { .. }).then(|| server.answer_in_memory(route, &request))?;
        if let Some(answer) = wrong_generation(&address, generation, own).or_else(at_once) {
            let _ = sender.send(Reply { generation: own, answer });
            return;
        }
        runtime.spawn(async move {
            let _ = sender.send(Reply {
                generation: own,
                answer: server.handle_call(route, request, call).await,
            });
        });
    }));
    runtime.spawn(async move {
        let ended = || Reply {
            generation: 0,
            answer: Answer::Failed("the core that owns the drive has stopped".to_owned()),
        };
        done(receiver.await.unwrap_or_else(|_| ended()));
    });
}

fn matches_generation(asked: u32, own: u32) -> bool {
    asked == 0 || asked == own
}

fn wrong_generation(address: &Address, asked: u32, own: u32) -> Option<Answer> {
    (!matches_generation(asked, own)).then(|| {
        Answer::Wrong(format!(
            "node {} serves {} with generation {own}, not {asked}",
            address.1, address.2
        ))
    })
}
