//! The remote of a flushed bucket loses and changes objects. No local object is lost, and a repair brings them back.

use super::Linked;
use super::client::{LinkClient, is_refused};
use crate::archive::patiently;
use crate::remote::Objects;
use openlake_object::{DifferenceKind, LinkOperation};
use std::collections::BTreeMap;

impl Linked {
    fn objects_of(&self, client: &LinkClient) -> Objects {
        let mut objects = self.remote.objects();
        objects.retain(|key, _| key.split_once('/').is_some_and(|(bucket, _)| bucket == client.name));
        objects
    }

    /// For a backup, which has all its data.
    pub(super) async fn spoil_and_repair(&self, client: &LinkClient) -> Result<(), String> {
        let (mut expected, mut unrecoverable) = (BTreeMap::new(), Vec::new());
        for (key, object) in self.objects_of(client) {
            let name = key[client.name.len() + 1..].to_owned();
            if client.get(&name, None).await.is_err() {
                unrecoverable.push(name);
                continue;
            }
            let kind = match self.ledger.borrow_mut().new_value() % 6 {
                0 => DifferenceKind::Missing,
                1 if !object.bytes.is_empty() => DifferenceKind::Different,
                _ => continue,
            };
            match kind {
                DifferenceKind::Missing => self.remote.delete(&key),
                _ => self.remote.edit_object(&key, |object| object.damage(0)),
            }
            expected.insert(name, kind);
        }
        let (repairs, reads_data) = (true, true);
        let repaired = client.operate(LinkOperation::Verify { repairs, reads_data }).await;
        let mut differences = repaired.map_err(|error| format!("repairing the backup: {error:?}"))?.differences;
        differences.retain(|found| found.kind != DifferenceKind::Unreadable || !unrecoverable.contains(&found.key));
        // A step that is repeated does not name again what it has repaired.
        if let Some(wrong) = differences
            .iter()
            .find(|found| expected.get(&found.key) != Some(&found.kind) || !found.is_repaired)
        {
            return Err(format!("the repair of the backup has found {wrong:?}, expected {expected:?}"));
        }
        self.history.count_many("backed up objects repaired", differences.len());
        client.flush_and_compare(&self.remote).await
    }

    pub(super) async fn empty_and_restore(&self, client: &LinkClient) -> Result<(), String> {
        // A stub of another writer's object has nothing to lose.
        let uploads = async || {
            let mut keys = Vec::new();
            for key in client.list().await?.into_keys() {
                let target = client.target(&key).await?;
                let info = client.store.peek(target.bucket, &target.key, None).await?;
                keys.extend(info.metadata.get("openlake-remote-uploaded").map(|_| key));
            }
            Ok(keys)
        };
        let (before, objects) = (patiently(&client.serving, uploads).await, self.objects_of(client));
        objects.keys().for_each(|key| self.remote.delete(key));
        let imported = client.operate(LinkOperation::Sync).await;
        let after = patiently(&client.serving, uploads).await;
        if after != before || before != Ok(Vec::new()) && !imported.as_ref().is_err_and(is_refused) {
            return Err(format!(
                "an import from an emptied remote gives {imported:?}, and turns {before:?} into {after:?}"
            ));
        }
        self.remote.edit(|all| all.extend(objects));
        let imported = client.operate(LinkOperation::Sync).await;
        imported
            .map(drop)
            .map_err(|error| format!("importing from the restored remote: {error:?}"))
    }
}
