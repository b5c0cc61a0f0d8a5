//! Keys of a key management service, which wrap the data keys of objects with SSE-KMS. The control plane asks the service.
//!
//! Each core caches a key for a minute, and uses it to wrap or unwrap any number of data keys.

use crate::error::StoreError;
use futures_util::future::LocalBoxFuture;
use openlake_encryption::{KeyRing, MasterKey};
use openlake_io::{Instant, Runtime};
use std::cell::{OnceCell, RefCell};
use std::collections::HashMap;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// S3's code for a key that the service does not have.
pub const KMS_KEY_NOT_FOUND: &str = "KMS.NotFoundException";

const CACHE_TTL: Duration = Duration::from_secs(60);
/// Each node makes a few keys an hour, so these are the ones of many objects.
const MAX_CACHED: usize = 10_000;

/// A key, and its form that only the service can open.
#[derive(Clone, PartialEq, Eq)]
pub struct ServiceKey {
    /// Its name in the service.
    pub name: String,
    pub ciphertext: String,
    pub secret: [u8; 32],
}

impl fmt::Debug for ServiceKey {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "ServiceKey({})", self.name)
    }
}

/// Which key is needed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum WantedKey {
    /// One for new objects. An empty name: the one that the cluster is configured with.
    New { name: String },
    /// The one that wrapped the data key of an object.
    Wrapped { name: String, ciphertext: String },
}

/// The way to the service.
pub trait KeyService {
    fn ask(&self, wanted: WantedKey) -> LocalBoxFuture<'_, Result<ServiceKey, StoreError>>;
}

/// All keys that wrap data keys, as one core knows them.
pub(crate) struct WrappingKeys {
    ring: Arc<KeyRing>,
    runtime: Runtime,
    service: OnceCell<Rc<dyn KeyService>>,
    cached: RefCell<HashMap<WantedKey, (ServiceKey, Instant)>>,
}

impl WrappingKeys {
    pub fn new(runtime: &Runtime, ring: Arc<KeyRing>) -> WrappingKeys {
        WrappingKeys {
            ring,
            runtime: runtime.clone(),
            service: OnceCell::new(),
            cached: RefCell::default(),
        }
    }
    /// Sets the client of the service, once.
    pub fn set_service(&self, service: Rc<dyn KeyService>) {
        let _ = self.service.set(service);
    }
    /// The master key for new objects.
    pub fn newest(&self) -> Option<MasterKey> {
        self.ring.newest()
    }
    pub fn find(&self, id: &str) -> Option<MasterKey> {
        self.ring.find(id)
    }
    /// A key of the service.
    pub async fn of_service(&self, wanted: WantedKey) -> Result<ServiceKey, StoreError> {
        let now = self.runtime.now();
        let cached = self.cached.borrow().get(&wanted).cloned();
        if let Some((key, _)) = cached.filter(|(_, until)| now < *until) {
            return Ok(key);
        }
        let none = || StoreError::Unavailable("this node has no key management service configured".to_owned());
        let service = self.service.get().ok_or_else(none)?;
        let key = service.ask(wanted.clone()).await?;
        let now = self.runtime.now();
        let mut cached = self.cached.borrow_mut();
        if cached.len() >= MAX_CACHED {
            cached.clear();
        }
        cached.retain(|_, (_, until)| now < *until);
        cached.insert(wanted, (key.clone(), now.after(CACHE_TTL)));
        Ok(key)
    }
}
