//! Asks the control plane how to reach the remotes of linked buckets (`node/remote/answer-access.ts`).

use crate::control::message::ControlMessage;
use crate::control::port::ControlPort;
use futures_util::future::LocalBoxFuture;
use openlake_io::Runtime;
use openlake_remote::{AccessReply, AccessSource, HttpRemotes, Remotes, WantedAccess};
use std::rc::Rc;

/// The remotes for the core of this port.
pub(crate) fn over(runtime: &Runtime, port: Rc<ControlPort>) -> Rc<dyn Remotes> {
    Rc::new(HttpRemotes::new(runtime, port))
}

impl AccessSource for ControlPort {
    fn ask(&self, wanted: WantedAccess) -> LocalBoxFuture<'_, Option<AccessReply>> {
        Box::pin(async {
            let reply = self.send(ControlMessage::RemoteAccess(wanted)).await.ok()?;
            Some(AccessReply {
                status: reply.status,
                fields: reply.headers,
                body: reply.body,
            })
        })
    }
}
