//! Signs shard grants, and passes the requests of their bearers to the drives of this node, with the admission rules of a peer's request.

use super::Mesh;
use crate::local::{SlotServer, find};
use crate::{ShardGrant, SlotId};
use futures_channel::oneshot;
use futures_util::future::{LocalBoxFuture, ready};
use openlake_drive::{Answer, ClientRequest, ExpectedShard};

impl Mesh {
    /// The text of a grant.
    pub fn sign_grant(&self, grant: &ShardGrant) -> Option<String> {
        Some(grant.sign(self.shared.secrets.borrow().first()?))
    }

    /// `None` unless a node of this cluster has signed the text.
    pub fn verify_grant(&self, text: &str) -> Option<ShardGrant> {
        ShardGrant::verify(text, &self.shared.secrets.borrow())
    }

    /// Whether this node has opened the slot's drive.
    pub fn serves(&self, slot: SlotId) -> bool {
        self.node_of(slot) == Ok(self.shared.node) && self.shared.drives.borrow().contains_key(&slot)
    }

    /// Serves a request that the caller has found to be within a grant.
    pub async fn serve_client(&self, grant: &ShardGrant, slot: SlotId, request: ClientRequest) -> Answer {
        let route = grant.route;
        let answer = self.on_drive(grant, slot, move |drive| drive.serve_client(route, request));
        answer.await.unwrap_or_else(|refusal| *refusal)
    }

    /// The shard that the bearer of a write grant may supply.
    pub async fn expected_shard(&self, grant: &ShardGrant, slot: SlotId) -> Result<ExpectedShard, Box<Answer>> {
        let write_id = grant.write_id;
        let expected = self.on_drive(grant, slot, move |drive| Box::pin(ready(drive.expected_shard(write_id))));
        expected.await?.ok_or_else(|| Box::new(Answer::NotStaged))
    }

    /// Runs `call` on the core that owns the drive.
    async fn on_drive<T: Send + 'static>(
        &self,
        grant: &ShardGrant,
        slot: SlotId,
        call: impl FnOnce(&dyn SlotServer) -> LocalBoxFuture<'static, T> + Send + 'static,
    ) -> Result<T, Box<Answer>> {
        let (local, _) = self.shared.admit_as(&grant.envelope(slot), false)?;
        if let Some(drive) = &local.drive {
            return Ok(call(drive.as_ref()).await);
        }
        let (address, (sender, receiver)) = (self.shared.address(slot), oneshot::channel());
        local.owner.post(Box::new(move |runtime| {
            if let Some(work) = find(&address).map(|drive| call(drive.as_ref())) {
                runtime.spawn(async move { drop(sender.send(work.await)) });
            }
        }));
        let closed = |_| Box::new(Answer::Wrong(format!("node {} closed its drive for {slot}", self.shared.node)));
        receiver.await.map_err(closed)
    }
}
