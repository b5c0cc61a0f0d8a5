//! The sessions of transfers over queue pairs, from `prepare` to completion.
//!
//! The requests of one transfer may arrive on different connections and cores. So all cores share this table, and the core that receives
//! `ready` claims the session.

use crate::metrics::kind::RequestKind;
use futures_channel::oneshot;
use openlake_fabric::{PairAddress, QueuePair};
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

pub(crate) type SessionId = [u8; 16];

/// A transfer that was prepared.
pub(crate) struct Session {
    /// The access key that it was prepared with.
    pub user: String,
    /// The client's number for it, which also comes with its bytes.
    pub cookie: u32,
    /// The operation that it represents.
    pub kind: RequestKind,
    /// The object, as the path and query of a request.
    pub target: String,
    pub offset: u64,
    pub size: u64,
    pub peer: PairAddress,
    pub pair: Box<dyn QueuePair>,
}

enum Entry {
    Prepared(Session),
    Running {
        user: String,
        /// `None` once it was cancelled.
        stop: Option<Stop>,
    },
}

/// Dropping `signal` stops the transfer. Then `over` ends.
struct Stop {
    signal: oneshot::Sender<()>,
    over: oneshot::Receiver<()>,
}

/// Why a transfer can't begin.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// It was never prepared, has begun already, or is over.
    Absent,
    /// Another user prepared it, or another cookie belongs to it.
    Foreign,
}

/// The sessions of a node.
#[derive(Default)]
pub struct Sessions(Mutex<HashMap<SessionId, Entry>>);

/// Exclusive ownership of a session's transfer, which ends when this is dropped.
pub(crate) struct Claim {
    sessions: Arc<Sessions>,
    id: SessionId,
    stop: oneshot::Receiver<()>,
    _over: oneshot::Sender<()>,
}

impl Sessions {
    fn entries(&self) -> MutexGuard<'_, HashMap<SessionId, Entry>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn add(&self, id: SessionId, session: Session) {
        self.entries().insert(id, Entry::Prepared(session));
    }

    /// Claims a session to run its transfer.
    pub(crate) fn claim(self: &Arc<Sessions>, id: SessionId, user: &str, cookie: u32) -> Result<(Session, Claim), Refusal> {
        let mut entries = self.entries();
        match entries.get(&id) {
            Some(Entry::Prepared(session)) if session.user != user || session.cookie != cookie => return Err(Refusal::Foreign),
            Some(Entry::Running { user: owner, .. }) => return Err(if owner == user { Refusal::Absent } else { Refusal::Foreign }),
            _ => {}
        }
        let Some(Entry::Prepared(session)) = entries.remove(&id) else {
            return Err(Refusal::Absent);
        };
        let (signal, stop) = oneshot::channel();
        let (is_over, over) = oneshot::channel();
        let running = Entry::Running {
            user: user.to_owned(),
            stop: Some(Stop { signal, over }),
        };
        entries.insert(id, running);
        let claim = Claim {
            sessions: self.clone(),
            id,
            stop,
            _over: is_over,
        };
        Ok((session, claim))
    }

    /// Ends a session of this user. If its transfer runs, it is over when the result ends.
    pub(crate) fn cancel(&self, id: SessionId, user: &str) -> Option<oneshot::Receiver<()>> {
        let mut entries = self.entries();
        match entries.get_mut(&id)? {
            Entry::Running { user: owner, stop } if owner == user => {
                let Stop { signal, over } = stop.take()?;
                drop(signal);
                Some(over)
            }
            Entry::Prepared(session) if session.user == user => {
                let ended = entries.remove(&id);
                // Closing its queue pair must not hold up the others.
                drop(entries);
                drop(ended);
                None
            }
            _ => None,
        }
    }

    /// Removes a session whose transfer did not begin.
    pub(crate) fn expire(&self, id: SessionId) {
        let mut entries = self.entries();
        if let Some(Entry::Prepared(_)) = entries.get(&id) {
            let expired = entries.remove(&id);
            drop(entries);
            drop(expired);
        }
    }
}

impl Claim {
    /// Waits until the client cancels the transfer.
    pub(crate) async fn cancelled(&mut self) {
        let _ = (&mut self.stop).await;
    }
}

impl Drop for Claim {
    fn drop(&mut self) {
        let ended = self.sessions.entries().remove(&self.id);
        drop(ended);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;
    use openlake_fabric::{Connecting, PairMemory};
    use openlake_io::Runtime;

    struct Pair;

    impl QueuePair for Pair {
        fn address(&self) -> PairAddress {
            PairAddress::default()
        }
        fn memory(&self) -> PairMemory {
            PairMemory::default()
        }
        fn connect(self: Box<Self>, _runtime: &Runtime, _peer: PairAddress) -> Connecting {
            unreachable!("no transfer begins here")
        }
    }

    const ID: SessionId = [1; 16];

    fn prepared() -> Arc<Sessions> {
        let sessions = Arc::<Sessions>::default();
        let session = Session {
            user: "anna".to_owned(),
            cookie: 7,
            kind: RequestKind::GetObject,
            target: "/bucket/key".to_owned(),
            offset: 0,
            size: 1,
            peer: PairAddress::default(),
            pair: Box::new(Pair),
        };
        sessions.add(ID, session);
        sessions
    }

    #[test]
    fn only_the_preparing_user_may_begin_or_cancel_a_transfer_and_only_once() {
        let sessions = prepared();
        let begin = |id, user, cookie| sessions.claim(id, user, cookie).map(|(session, claim)| (session.target, claim));
        assert_eq!(begin(ID, "bert", 7).err(), Some(Refusal::Foreign));
        assert_eq!(begin(ID, "anna", 8).err(), Some(Refusal::Foreign));
        assert_eq!(begin([2; 16], "anna", 7).err(), Some(Refusal::Absent));
        assert!(sessions.cancel(ID, "bert").is_none());
        let (target, claim) = begin(ID, "anna", 7).expect("it survived all of that");
        assert_eq!(target, "/bucket/key");
        assert_eq!(begin(ID, "anna", 7).err(), Some(Refusal::Absent));
        assert_eq!(begin(ID, "bert", 7).err(), Some(Refusal::Foreign));
        sessions.expire(ID);
        assert!(sessions.cancel(ID, "bert").is_none() && sessions.entries().len() == 1, "it runs");
        drop(claim);
        assert_eq!(begin(ID, "anna", 7).err(), Some(Refusal::Absent));
        assert!(sessions.entries().is_empty());
    }

    #[test]
    fn a_canceled_transfer_signals_its_end() {
        let sessions = prepared();
        let (_, mut claim) = sessions.claim(ID, "anna", 7).expect("it was prepared");
        assert!(claim.cancelled().now_or_never().is_none());
        let mut over = sessions.cancel(ID, "anna").expect("it runs");
        assert!(claim.cancelled().now_or_never().is_some());
        assert!(sessions.cancel(ID, "anna").is_none(), "once is enough");
        assert!((&mut over).now_or_never().is_none());
        drop(claim);
        assert!(over.now_or_never().is_some());
    }

    #[test]
    fn what_does_not_begin_is_forgotten() {
        let sessions = prepared();
        sessions.expire(ID);
        assert!(sessions.entries().is_empty());
        let sessions = prepared();
        assert!(sessions.cancel(ID, "anna").is_none());
        assert!(sessions.entries().is_empty());
    }
}
