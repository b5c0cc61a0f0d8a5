//! Asks the kernel by which interface a packet would leave. A connected socket reveals only the source address, not the interface.

use crate::process::topology::OwnAddress;
use std::net::IpAddr;

/// Whether a packet from `own` to `host` leaves by the interface of `own`, as with source-based routing. Sends none, and does not block.
#[cfg(target_os = "linux")]
pub fn has_own_route(own: &OwnAddress, host: IpAddr) -> bool {
    let Ok(name) = std::ffi::CString::new(own.interface.as_str()) else {
        return false;
    };
    // SAFETY: the name is terminated, and lives for the call's duration.
    let index = unsafe { libc::if_nametoindex(name.as_ptr()) };
    own.ip.is_ipv4() == host.is_ipv4() && netlink::outgoing_interface(own.ip, host) == Some(index)
}

/// Not available on this system.
#[cfg(not(target_os = "linux"))]
pub fn has_own_route(_own: &OwnAddress, _host: IpAddr) -> bool {
    false
}

/// The request `RTM_GETROUTE` of rtnetlink(7). A message is a `nlmsghdr`, a `rtmsg`, and attributes: length u16, type u16, value.
#[cfg(target_os = "linux")]
mod netlink {
    use std::fs::File;
    use std::io::{Read, Write};
    use std::net::IpAddr;
    use std::os::fd::FromRawFd;

    const HEADER_BYTES: usize = 16;
    const ATTRIBUTES_OFFSET: usize = HEADER_BYTES + 12;
    const RESPONSE_BYTES: usize = 1024;

    pub(super) fn outgoing_interface(source: IpAddr, target: IpAddr) -> Option<u32> {
        let kind = libc::SOCK_RAW | libc::SOCK_CLOEXEC | libc::SOCK_NONBLOCK;
        // SAFETY: the call takes no pointers.
        let descriptor = unsafe { libc::socket(libc::AF_NETLINK, kind, libc::NETLINK_ROUTE) };
        // SAFETY: the descriptor is new, so nothing else owns it.
        let mut socket = (descriptor >= 0).then(|| unsafe { File::from_raw_fd(descriptor) })?;
        // The kernel has queued its response when this returns.
        socket.write_all(&request(source, target)).ok()?;
        let mut response = [0; RESPONSE_BYTES];
        let length = socket.read(&mut response).ok()?;
        interface_in(&response[..length])
    }

    fn request(source: IpAddr, target: IpAddr) -> Vec<u8> {
        let mut message = vec![0; ATTRIBUTES_OFFSET];
        for (kind, ip) in [(libc::RTA_SRC, source), (libc::RTA_DST, target)] {
            let value = match ip {
                IpAddr::V4(ip) => ip.octets().to_vec(),
                IpAddr::V6(ip) => ip.octets().to_vec(),
            };
            message.extend((4 + value.len() as u16).to_ne_bytes());
            message.extend(kind.to_ne_bytes());
            message.extend(value);
        }
        let (family, prefix_bits) = if target.is_ipv4() {
            (libc::AF_INET, 32)
        } else {
            (libc::AF_INET6, 128)
        };
        let length = message.len() as u32;
        message[..4].copy_from_slice(&length.to_ne_bytes());
        message[4..6].copy_from_slice(&libc::RTM_GETROUTE.to_ne_bytes());
        message[6..8].copy_from_slice(&(libc::NLM_F_REQUEST as u16).to_ne_bytes());
        message[HEADER_BYTES..][..3].copy_from_slice(&[family as u8, prefix_bits, prefix_bits]);
        message
    }

    /// `None` for an error, which is the response if there is no route.
    fn interface_in(response: &[u8]) -> Option<u32> {
        let u16_at = |offset: usize| Some(u16::from_ne_bytes(*response.get(offset..)?.first_chunk()?));
        if u16_at(4)? != libc::RTM_NEWROUTE {
            return None;
        }
        let mut offset = ATTRIBUTES_OFFSET;
        while u16_at(offset + 2)? != libc::RTA_OIF {
            offset += usize::from(u16_at(offset)?).max(4).next_multiple_of(4);
        }
        Some(u32::from_ne_bytes(*response.get(offset + 4..)?.first_chunk()?))
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use crate::process::topology::own_addresses;
    use crate::skip_test;
    use std::process::Command;

    fn ip(words: &str) -> bool {
        Command::new("ip")
            .args(words.split(' '))
            .status()
            .is_ok_and(|status| status.success())
    }

    #[test]
    fn only_the_main_route_or_a_rule_for_its_address_gives_an_interface_a_route() {
        let in_namespace = || {
            // SAFETY: the call takes no pointers, and affects only this thread and its children.
            if unsafe { libc::unshare(libc::CLONE_NEWNET) } != 0 || !ip("link set lo up") {
                return skip_test("it needs a network namespace and iproute2");
            }
            for (number, name) in ["lan", "rail1", "rail2"].iter().enumerate() {
                assert!(ip(&format!("link add {name} type veth peer name {name}-end")));
                assert!(ip(&format!("address add 10.{number}.0.1/24 dev {name}")));
                assert!(ip(&format!("link set {name} up")) && ip(&format!("link set {name}-end up")));
            }
            assert!(ip("route add 10.9.0.0/16 via 10.0.0.2"));
            assert!(ip("route add 10.8.0.0/15 via 10.1.0.2 table 101") && ip("rule add from 10.1.0.1 lookup 101"));
            let routed = |host: [u8; 4]| -> Vec<String> {
                let routed = own_addresses().into_iter().filter(|own| has_own_route(own, host.into()));
                routed.map(|own| own.interface).collect()
            };
            assert_eq!(routed([10, 9, 0, 9]), ["lan", "rail1"]);
            assert_eq!(routed([10, 8, 0, 9]), ["rail1"]);
            assert!(routed([10, 7, 0, 9]).is_empty());
        };
        std::thread::spawn(in_namespace).join().expect("its assertions hold");
    }
}
