//! Reads and changes a link's health record.

use crate::commit::condition::Condition;
use crate::error::StoreError;
use crate::link::coordination::context::Link;
use crate::link::record::health::Health;
use crate::link::record::stored;
use crate::link::record::wire::encode;

const RACES: u32 = 8;

fn record_name(link: &Link) -> String {
    format!("link/{:016x}/health", link.bucket.id)
}

impl Health {
    async fn read_with_condition(link: &Link) -> Result<(Health, Condition), StoreError> {
        let (mut health, condition) = Box::pin(stored::read::<Health>(link.coordinator(), &record_name(link))).await?;
        if health.link > link.view.id {
            return Err(StoreError::Unavailable("the bucket was linked again".to_owned()));
        }
        if health.link < link.view.id {
            health = Health::default();
            health.link = link.view.id;
        }
        Ok((health, condition))
    }
    pub async fn read(link: &Link) -> Result<Health, StoreError> {
        Ok(Health::read_with_condition(link).await?.0)
    }
    /// Writes nothing if `change` leaves it as it is.
    pub async fn update(link: &Link, change: &dyn Fn(&mut Health)) -> Result<(), StoreError> {
        for race in 0..RACES {
            let (known, unchanged) = Health::read_with_condition(link).await?;
            let mut health = known.clone();
            change(&mut health);
            if health == known {
                return Ok(());
            }
            match Box::pin(stored::write(link.coordinator(), &record_name(link), &encode(&health), &unchanged)).await {
                Err(StoreError::PreconditionFailed | StoreError::ConditionalConflict | StoreError::NoSuchKey) => {
                    link.context.back_off(race.min(2)).await;
                }
                written => return written.map(drop),
            }
        }
        Err(StoreError::Unavailable("the link's health was changed concurrently".to_owned()))
    }
    /// Of a link that has ended.
    pub async fn remove(link: &Link) -> Result<(), StoreError> {
        match Health::read_with_condition(link).await? {
            (_, Condition::Absent) => Ok(()),
            (_, unchanged) => stored::remove(link.coordinator(), &record_name(link), &unchanged).await,
        }
    }
}
