//! A setting of the bucket: one more register in the history. Deleting the bucket removes it.

use crate::client::Client;
use crate::linearizability::{Action, Outcome, Value, When};
use crate::random::Random;
use crate::values::BUCKET;
use bytes::Bytes;
use openlake_object::{Condition, StoreError};

const NAME: &str = "tagging";

/// What a client found: the value, and the ETag to name it by in a condition.
type Found = Option<(Value, [u8; 16])>;

impl Client {
    /// Reads, replaces or removes the setting.
    pub async fn use_setting(&self, random: &mut Random) {
        match random.below(10) {
            0..5 => drop(self.read_setting().await),
            5 | 6 => self.write_setting(When::Always, Condition::None).await,
            7 => self.write_setting(When::Absent, Condition::Absent).await,
            8 => self.remove_setting().await,
            _ => {
                if let Some(Some((value, etag))) = self.read_setting().await {
                    self.write_setting(When::Holds(value), Condition::Matches { etag, parts: 0 }).await;
                }
            }
        }
    }

    /// `None`: the outcome is unknown.
    pub async fn read_setting(&self) -> Option<Found> {
        let ticket = self.begin_setting(Action::Read);
        let result = self.store.catalog.read_applied_bucket_settings(BUCKET, NAME).await;
        let found = match &result {
            Ok(None) => Some(None),
            Ok(Some(settings)) => match settings.text.parse() {
                Ok(value) => Some(Some((value, settings.etag))),
                Err(_) => {
                    self.problem(format!("the setting is {:?}", settings.text));
                    None
                }
            },
            Err(StoreError::Unavailable(_) | StoreError::Moved | StoreError::Unknown(_) | StoreError::Busy) => None,
            Err(StoreError::NoSuchBucket) if self.values.is_bucket_deleted() => None,
            Err(error) => {
                self.problem(format!("reading the setting ended with {error:?}"));
                None
            }
        };
        self.history
            .count(if found.is_some() { "setting read" } else { "setting unreadable" });
        let outcome = found.map(|found| Outcome::Found(found.map(|(value, _)| value)));
        self.history.end(self.runtime.now(), ticket, outcome, &format!("{result:?}"));
        found
    }

    async fn write_setting(&self, when: When, condition: Condition) {
        let value = self.values.create(0);
        let ticket = self.begin_setting(Action::Put { value, when });
        let text = Bytes::from(value.to_string());
        let result = self.store.catalog.write_bucket_settings(BUCKET, NAME, Some(text), condition).await;
        let outcome = self.outcome_of_write(when, result.as_ref().err());
        if outcome == Some(Outcome::Done) {
            self.history.count("setting written");
        }
        self.history.end(self.runtime.now(), ticket, outcome, &format!("{result:?}"));
    }

    async fn remove_setting(&self) {
        let ticket = self.begin_setting(Action::Delete { when: When::Always });
        let result = self.store.catalog.write_bucket_settings(BUCKET, NAME, None, Condition::None).await;
        let outcome = self.outcome_of_write(When::Always, result.as_ref().err());
        self.history.end(self.runtime.now(), ticket, outcome, &format!("{result:?}"));
    }

    fn begin_setting(&self, action: Action) -> crate::history::Ticket {
        let setting = self.values.setting();
        self.history.begin(self.runtime.now(), setting, &self.name, action, "the setting")
    }
}
