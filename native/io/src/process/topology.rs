//! The network addresses, RDMA devices and NUMA nodes of this host.

pub use crate::process::link_speed::rdma_speeds_gbps;
use crate::process::link_speed::{entries, name_of, port_rate_gbps, read};
use std::ffi::CStr;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::path::Path;

const RDMA_DEVICES: &str = "/sys/class/infiniband";

/// An address of a network interface that is up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OwnAddress {
    pub interface: String,
    pub ip: IpAddr,
    pub netmask: IpAddr,
}

impl OwnAddress {
    pub fn is_in_subnet(&self, other: IpAddr) -> bool {
        match (self.ip, self.netmask, other) {
            (IpAddr::V4(own), IpAddr::V4(mask), IpAddr::V4(other)) => own & mask == other & mask,
            (IpAddr::V6(own), IpAddr::V6(mask), IpAddr::V6(other)) => own & mask == other & mask,
            _ => false,
        }
    }
}

/// All addresses except the link-local ones of IPv6, which are ambiguous without a zone.
pub fn own_addresses() -> Vec<OwnAddress> {
    let mut addresses = Vec::new();
    let mut first = std::ptr::null_mut();
    // SAFETY: the call returns a list that ends with null. Its names and addresses live until it is freed.
    unsafe {
        if libc::getifaddrs(&raw mut first) != 0 {
            return addresses;
        }
        let mut next = first;
        while let Some(entry) = next.as_ref() {
            next = entry.ifa_next;
            if entry.ifa_flags & libc::IFF_UP as libc::c_uint != 0
                && let (Some(ip), Some(netmask)) = (ip_of(entry.ifa_addr), ip_of(entry.ifa_netmask))
                && !matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
            {
                let interface = CStr::from_ptr(entry.ifa_name).to_string_lossy().into_owned();
                addresses.push(OwnAddress { interface, ip, netmask });
            }
        }
        libc::freeifaddrs(first);
    }
    addresses
}

/// # Safety
/// `address` is null, or points to a socket address of the family that it states.
unsafe fn ip_of(address: *const libc::sockaddr) -> Option<IpAddr> {
    // SAFETY: promised by the caller.
    unsafe {
        match i32::from(address.as_ref()?.sa_family) {
            libc::AF_INET => {
                Some(Ipv4Addr::from(address.cast::<libc::sockaddr_in>().read_unaligned().sin_addr.s_addr.to_ne_bytes()).into())
            }
            libc::AF_INET6 => Some(Ipv6Addr::from(address.cast::<libc::sockaddr_in6>().read_unaligned().sin6_addr.s6_addr).into()),
            _ => None,
        }
    }
}

/// An RDMA device, as the kernel lists it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct RdmaDevice {
    pub name: String,
    pub numa_node: Option<u32>,
    /// Whether a port's link layer is InfiniBand instead of Ethernet.
    pub is_infiniband: bool,
    /// What its fastest port with a link reports. A bond is faster: see [`rdma_speeds_gbps`].
    pub rate_gbps: Option<u64>,
}

/// Sorted by name.
pub fn rdma_devices() -> Vec<RdmaDevice> {
    let devices = entries(Path::new(RDMA_DEVICES)).map(|device| RdmaDevice {
        name: name_of(&device),
        // The file has -1 on a host without NUMA.
        numa_node: read(&device, "device/numa_node").parse().ok(),
        is_infiniband: entries(&device.join("ports")).any(|port| read(&port, "link_layer") == "InfiniBand"),
        rate_gbps: port_rate_gbps(&device),
    });
    let mut devices: Vec<RdmaDevice> = devices.collect();
    devices.sort();
    devices
}

fn real_path(link: &str) -> Vec<String> {
    let path = std::fs::canonicalize(link).unwrap_or_default();
    path.iter().map(|name| name.to_string_lossy().into_owned()).collect()
}

/// The sysfs path of an RDMA device, which lists the PCI bridges above it. Empty if it is unknown.
pub fn rdma_pci_path(device: &str) -> Vec<String> {
    real_path(&format!("{RDMA_DEVICES}/{device}/device"))
}

/// The sysfs path and the NUMA node of the PCI device at an address such as `0000:3b:00.0`.
pub fn pci_location(address: &str) -> (Vec<String>, Option<u32>) {
    let link = format!("/sys/bus/pci/devices/{address}");
    let numa_node = std::fs::read_to_string(format!("{link}/numa_node")).unwrap_or_default();
    (real_path(&link), numa_node.trim().parse().ok())
}

/// The NUMA node on which the calling thread runs at this moment.
#[cfg(target_os = "linux")]
pub fn current_numa_node() -> Option<u32> {
    let (mut node, unused) = (0_u32, std::ptr::null_mut::<libc::c_void>());
    // SAFETY: `node` is writable for the call's duration, and the other two arguments may be null.
    let code = unsafe { libc::syscall(libc::SYS_getcpu, unused, &raw mut node, unused) };
    (code == 0).then_some(node)
}

/// Not available on this system.
#[cfg(not(target_os = "linux"))]
pub fn current_numa_node() -> Option<u32> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_loopback_address_is_listed_with_its_subnet() {
        let addresses = own_addresses();
        let loopback = addresses.iter().find(|own| own.ip == Ipv4Addr::LOCALHOST).expect("it is up");
        assert!(loopback.is_in_subnet(Ipv4Addr::new(127, 9, 9, 9).into()));
        assert!(!loopback.is_in_subnet(Ipv4Addr::new(128, 0, 0, 1).into()));
        assert!(!loopback.is_in_subnet(Ipv6Addr::LOCALHOST.into()));
    }
}
