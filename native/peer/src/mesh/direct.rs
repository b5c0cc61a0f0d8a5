//! Signs shard grants, and passes the requests of their bearers to the drives of this core, with the admission rules of a peer's request.

use super::Mesh;
use crate::local::Answering;
use crate::{ShardGrant, SlotId};
use futures_util::future::ready;
use openlake_drive::{Answer, ClientRequest};
use openlake_io::RemoteHandle;

/// Who can serve a slot's drive.
pub enum DriveOwner {
    ThisCore,
    OtherCore(RemoteHandle),
    /// The drive is on another node, or not open.
    Nobody,
}

impl Mesh {
    /// The text of a grant.
    pub fn sign_grant(&self, grant: &ShardGrant) -> Option<String> {
        Some(grant.sign(self.shared.secrets.borrow().first()?))
    }

    /// `None` unless a node of this cluster has signed the text.
    pub fn verify_grant(&self, text: &str) -> Option<ShardGrant> {
        ShardGrant::verify(text, &self.shared.secrets.borrow())
    }

    pub fn owner_of(&self, slot: SlotId) -> DriveOwner {
        let is_here = self.node_of(slot) == Ok(self.shared.node);
        match self.shared.drives.borrow().get(&slot).filter(|_| is_here) {
            Some(local) if local.drive.is_some() => DriveOwner::ThisCore,
            Some(local) => DriveOwner::OtherCore(local.owner.clone()),
            None => DriveOwner::Nobody,
        }
    }

    /// Serves a request that the caller has found to be within a grant.
    pub fn serve_client(&self, grant: &ShardGrant, slot: SlotId, request: ClientRequest) -> Answering {
        let refusal = match self.shared.admit_as(&grant.envelope(slot), false) {
            Ok((local, _)) => match &local.drive {
                Some(drive) => return drive.serve_client(grant.route, request),
                None => Answer::Wrong(format!("another core serves {slot}")),
            },
            Err(refusal) => *refusal,
        };
        Box::pin(ready(refusal))
    }
}
