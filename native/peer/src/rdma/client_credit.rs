//! The credit of a client: a bound on the bytes that all nodes have in flight to or from its NIC (pacing.md, "Clients").

use crate::port::SharedPort;
use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

/// The credit that a coordinator assumes for the address of a client that states none: a typical switch buffer for one port.
const ADDRESS_CREDIT_BYTES: u64 = 2 << 20;
/// Unrelated jobs share the credit of an address, so the stalled transfers of one that was killed must not hold it for long.
const ADDRESS_COUNTED_FOR: Duration = Duration::from_secs(1);

/// The credit of one request, or of all requests for one address.
#[derive(Clone)]
pub struct ClientCredit {
    pub(crate) port: Arc<SharedPort>,
    pub(crate) bytes: u64,
}

impl ClientCredit {
    /// The smallest credit: one page.
    pub const MIN_BYTES: u64 = 4096;

    /// The credit that a client stated for one request.
    pub fn new(bytes: u64) -> ClientCredit {
        let bytes = bytes.max(ClientCredit::MIN_BYTES);
        let port = SharedPort::counting_for(Some(bytes), Duration::MAX);
        ClientCredit { port, bytes }
    }
}

/// The credits of the addresses that have requests in flight without a credit of their own. All cores of a node share it.
#[derive(Default)]
pub struct AddressCredits(Mutex<BTreeMap<Option<IpAddr>, Weak<SharedPort>>>);

impl AddressCredits {
    /// The credit of a NIC. `None` stands for shared memory.
    pub fn of(&self, address: Option<IpAddr>) -> ClientCredit {
        let mut ports = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let port = ports.get(&address).and_then(Weak::upgrade).unwrap_or_else(|| {
            ports.retain(|_, port| port.strong_count() > 0);
            let port = SharedPort::counting_for(Some(ADDRESS_CREDIT_BYTES), ADDRESS_COUNTED_FOR);
            ports.insert(address, Arc::downgrade(&port));
            port
        });
        ClientCredit {
            port,
            bytes: ADDRESS_CREDIT_BYTES,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_for_one_address_share_a_credit_that_ends_with_the_last_of_them() {
        let credits = AddressCredits::default();
        let address = |last: u8| Some(IpAddr::from([10, 0, 0, last]));
        let [first, second, other] = [1, 1, 2].map(|last| credits.of(address(last)));
        assert!(Arc::ptr_eq(&first.port, &second.port) && !Arc::ptr_eq(&first.port, &other.port));
        drop((first, second, other));
        let _third = credits.of(address(3));
        assert_eq!(credits.0.lock().expect("no thread panicked").len(), 1);
    }
}
