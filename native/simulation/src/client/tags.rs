//! Changes of an object's tags. For the history such a change is a read: it reports the value that it found, and leaves it unchanged.

use crate::client::Client;
use crate::linearizability::{Action, Outcome, Value};
use openlake_object::{Metadata, StoreError};

impl Client {
    /// Adds a new tag to the object. Returns the object's value, if the reply was conclusive.
    pub async fn change_tags(&self, key: usize) -> Option<Option<Value>> {
        let bucket = self.bucket().await?;
        let now = || self.runtime.now();
        let ticket = self.history.begin(now(), key, &self.name, Action::Read, "change of tags");
        let text = now().0.to_string();
        let change = |metadata: &mut Metadata| {
            metadata.set_tags([("changed at", text.as_str())]);
            Ok(())
        };
        let result = self.store.change_metadata(bucket, &self.key(key), None, &change).await;
        let found = match &result {
            Ok(info) => match self.values.of_head(info) {
                Ok(value) => Some(Some(value)),
                Err(wrong) => {
                    self.problem(format!("changing the tags of key {key}: {wrong}"));
                    None
                }
            },
            Err(StoreError::NoSuchKey | StoreError::Deleted(_)) => Some(None),
            Err(
                StoreError::Unavailable(_)
                | StoreError::Moved
                | StoreError::Unknown(_)
                | StoreError::ConditionalConflict
                | StoreError::Busy
                | StoreError::Full,
            ) => None,
            Err(StoreError::NoSuchBucket) if self.values.is_bucket_deleted() => None,
            Err(error) => {
                self.problem(format!("changing the tags of key {key} ended with {error:?}"));
                None
            }
        };
        self.history.count(if matches!(found, Some(Some(_))) {
            "tags changed"
        } else {
            "tags not changed"
        });
        self.history.end(
            now(),
            ticket,
            found.map(Outcome::Found),
            &format!("{:?}", result.map(|info| info.version)),
        );
        found
    }
}
