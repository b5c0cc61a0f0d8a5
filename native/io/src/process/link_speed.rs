//! The speed of RDMA devices, by which they are ranked. The control plane applies the same rule (node/rdma/bonds.ts).
//!
//! A port reports the line rate of one link, even if its NIC bonds two (RoCE LAG). Only the bond's network interface reports their sum.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

/// The modes of a bond in which a NIC sends RDMA traffic over all members.
const AGGREGATING_MODES: [&str; 3] = ["802.3ad", "balance-xor", "balance-rr"];

/// The speed of each RDMA device's fastest port that has a link, rounded down. Reads all GID tables, which takes milliseconds.
pub fn rdma_speeds_gbps() -> BTreeMap<String, u64> {
    speeds_gbps(Path::new("/sys/class"))
}

fn speeds_gbps(classes: &Path) -> BTreeMap<String, u64> {
    let mut ports = Vec::new();
    for device in entries(&classes.join("infiniband")) {
        ports.extend(linked_ports(&device).map(|port| (name_of(&device), rate_gbps(&port), interfaces_of(&port))));
    }
    // A bond that the NIC does not offload has its addresses on several ports, each of which carries only its own link.
    let share_gbps = |interface: &String| {
        let sharing = ports.iter().filter(|(_, _, interfaces)| interfaces.contains(interface)).count();
        Some(bond_gbps(&classes.join("net"), interface)? / sharing as u64)
    };
    let mut speeds = BTreeMap::new();
    for (device, rate, interfaces) in &ports {
        if let Some(speed) = interfaces.iter().filter_map(share_gbps).chain(*rate).max() {
            let fastest = speeds.entry(device.clone()).or_insert(speed);
            *fastest = speed.max(*fastest);
        }
    }
    speeds
}

/// The highest rate that a device's ports with a link report.
pub(super) fn port_rate_gbps(device: &Path) -> Option<u64> {
    linked_ports(device).filter_map(|port| rate_gbps(&port)).max()
}

/// A port without a link reports a rate too.
fn linked_ports(device: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    entries(&device.join("ports")).filter(|port| !read(port, "state").contains("DOWN"))
}

/// From a text such as "100 Gb/sec (4X EDR)" or "2.5 Gb/sec (1X SDR)".
fn rate_gbps(port: &Path) -> Option<u64> {
    read(port, "rate").split([' ', '.']).next()?.parse().ok()
}

/// The interfaces in the GID table of a RoCE port.
fn interfaces_of(port: &Path) -> BTreeSet<String> {
    let names = entries(&port.join("gid_attrs/ndevs")).filter_map(|entry| std::fs::read_to_string(entry).ok());
    names.map(|name| name.trim().to_owned()).filter(|name| !name.is_empty()).collect()
}

/// The speed of the aggregating bond that an interface is, or is stacked on.
fn bond_gbps(interfaces: &Path, name: &str) -> Option<u64> {
    let folder = interfaces.join(name);
    // In Mb/s, and -1 if it is unknown.
    let speed = || Some(read(&folder, "speed").parse::<u64>().ok()? / 1000);
    if let Some(mode) = read(&folder, "bonding/mode").split_whitespace().next() {
        return AGGREGATING_MODES.contains(&mode).then(speed)?;
    }
    match entries(&folder).find_map(|entry| name_of(&entry).strip_prefix("lower_").map(str::to_owned)) {
        Some(lower) => bond_gbps(interfaces, &lower),
        // A pod's macvlan reports the speed of its parent, which is hidden in the host's network namespace.
        None => (read(&folder, "iflink") != read(&folder, "ifindex")).then(speed)?,
    }
}

pub(super) fn entries(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

pub(super) fn name_of(path: &Path) -> String {
    path.file_name().unwrap_or_default().to_string_lossy().into_owned()
}

/// Without the end of the line. Empty if the file cannot be read.
pub(super) fn read(folder: &Path, name: &str) -> String {
    std::fs::read_to_string(folder.join(name)).unwrap_or_default().trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LACP: [(&str, &str); 2] = [("bond0/bonding/mode", "802.3ad 4"), ("bond0/speed", "200000")];

    /// The speeds of devices that have one port of 100 Gb/s each, on these interfaces.
    fn speeds(case: &str, interfaces: &[&str], files: &[(&str, &str)]) -> Vec<u64> {
        let root = std::env::temp_dir().join(format!("openlake-link-speed-{}-{case}", std::process::id()));
        let write = |name: String, text: &str| {
            let path = root.join(name);
            std::fs::create_dir_all(path.parent().expect("a folder")).expect("it can be created");
            std::fs::write(path, format!("{text}\n")).expect("it can be written");
        };
        for (index, interface) in interfaces.iter().enumerate() {
            let port = format!("infiniband/mlx5_{index}/ports/1");
            write(format!("{port}/state"), "4: ACTIVE");
            write(format!("{port}/rate"), "100 Gb/sec (4X EDR)");
            write(format!("{port}/gid_attrs/ndevs/3"), interface);
        }
        for (name, text) in files {
            write(format!("net/{name}"), text);
        }
        let found = speeds_gbps(&root).into_values().collect();
        std::fs::remove_dir_all(root).expect("it can be removed");
        found
    }

    #[test]
    fn an_aggregating_bond_has_the_speed_of_all_its_links() {
        assert_eq!(speeds("lacp", &["bond0", "eth0"], &LACP), [200, 100]);
        let vlan = [LACP[0], LACP[1], ("bond0.7/lower_bond0", "")];
        assert_eq!(speeds("vlan", &["bond0.7"], &vlan), [200]);
        let pod = [("net1/speed", "200000"), ("net1/ifindex", "2"), ("net1/iflink", "9")];
        assert_eq!(speeds("pod", &["net1"], &pod), [200]);
    }

    #[test]
    fn other_ports_keep_their_own_rate() {
        assert_eq!(speeds("two-devices", &["bond0", "bond0"], &LACP), [100, 100]);
        assert_eq!(
            speeds("backup", &["bond0"], &[("bond0/bonding/mode", "active-backup 1"), LACP[1]]),
            [100]
        );
        assert_eq!(speeds("unknown", &["bond0"], &[LACP[0], ("bond0/speed", "-1")]), [100]);
        assert_eq!(speeds("plain", &["eth0"], &[("eth0/speed", "200000")]), [100]);
    }
}
