//! The network devices that libfabric finds, and which of them are in use.

use crate::wire::NICS;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

/// A network device, as one provider sees it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Device {
    /// Such as `verbs;ofi_rxm`.
    pub provider: String,
    /// Such as `mlx5_0`; with TCP the name of an interface.
    pub name: String,
}

impl Device {
    /// Whether it performs RDMA in hardware. Other devices emulate it on the CPU.
    pub fn is_nic(&self) -> bool {
        self.provider == NICS
    }

    /// The physical NIC. libfabric also lists variants of a NIC, such as `mlx5_0-dgram`.
    pub(crate) fn by_its_nic(self) -> Device {
        if !self.provider.starts_with("verbs") {
            return self;
        }
        let name = ["-dgram", "-xrc"].iter().find_map(|way| self.name.strip_suffix(way));
        Device {
            provider: NICS.to_owned(),
            name: name.unwrap_or(&self.name).to_owned(),
        }
    }
}

/// Open endpoints by their device.
#[derive(Clone, Default)]
pub(crate) struct Uses(Arc<Mutex<BTreeMap<Device, usize>>>);

impl Uses {
    /// Counts an endpoint as long as the result lives.
    pub(crate) fn begin(&self, device: Device) -> Use {
        *self
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .entry(device.clone())
            .or_default() += 1;
        Use {
            uses: self.clone(),
            device,
        }
    }

    /// Devices that were used since the start, with the endpoints that are open.
    pub(crate) fn counts(&self) -> BTreeMap<Device, usize> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}

/// One endpoint's use of a device.
pub(crate) struct Use {
    uses: Uses,
    pub(crate) device: Device,
}

impl Drop for Use {
    fn drop(&mut self) {
        if let Some(count) = self.uses.0.lock().unwrap_or_else(PoisonError::into_inner).get_mut(&self.device) {
            *count -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_nic_has_one_name_whatever_way_it_is_listed_by() {
        let named = |provider: &str, name: &str| {
            let device = Device {
                provider: provider.to_owned(),
                name: name.to_owned(),
            };
            let Device { provider, name } = device.by_its_nic();
            format!("{name} by {provider}")
        };
        assert_eq!(named("verbs;ofi_rxd", "mlx5_0-dgram"), "mlx5_0 by verbs;ofi_rxm");
        assert_eq!(named("verbs;ofi_rxm", "mlx5_0"), "mlx5_0 by verbs;ofi_rxm");
        assert_eq!(named("tcp;ofi_rxm", "eth0"), "eth0 by tcp;ofi_rxm");
    }
}
