//! Faults that a test can cause: pauses, partitions, broken disks, wrong clocks. Each lasts until it is ended.

use crate::sim::fault_counts::DeviceFaults;
use crate::sim::node::Node;
use crate::sim::options::SimOptions;
use crate::sim::slowness::{SimSlowness, Slow};
use crate::sim::world::SimWorld;
use std::io;
use std::path::Path;

impl SimWorld {
    /// Stops a node's process (SIGSTOP). Its kernel continues.
    pub fn pause_node(&self, node: u32) {
        if let Some(node) = self.shared.enter().nodes.get_mut(&node) {
            node.paused = true;
        }
    }

    /// Continues a stopped process.
    pub fn resume_node(&self, node: u32) {
        let mut state = self.shared.enter();
        let missed = state.nodes.get_mut(&node).is_some_and(|node| {
            node.paused = false;
            std::mem::take(&mut node.iteration_missed)
        });
        if missed {
            state.schedule_iteration_soon(node);
        }
    }

    /// Makes a node slow, or no longer. What is delayed already stays so.
    pub fn set_slowness(&self, node: u32, kind: Option<SimSlowness>) {
        if let Some(node) = self.shared.enter().nodes.get_mut(&node) {
            node.slow = Slow::new(kind);
        }
    }

    /// Drops all bytes from one node to another. Connections break if that lasts.
    pub fn block(&self, from: u32, to: u32) {
        self.shared.enter().blocked.insert((from, to));
    }

    /// Ends a block.
    pub fn unblock(&self, from: u32, to: u32) {
        self.shared.enter().blocked.remove(&(from, to));
    }

    /// Ends all blocks.
    pub fn unblock_all(&self) {
        self.shared.enter().blocked.clear();
    }

    /// Flips all bits of the byte at `offset` of a file, in the cache and on the device.
    pub fn corrupt(&self, node: u32, path: &Path, offset: u64) -> io::Result<()> {
        self.with_node(node, |node| {
            let inode = node.files.file(path)?;
            node.files
                .inodes
                .get_mut(&inode)
                .map(|inode| inode.flip(offset, 0xff))
                .ok_or_else(|| io::ErrorKind::NotFound.into())
        })
    }

    /// Overwrites a file or device from `offset` on, durably, as another program might. Only while the node does not run.
    pub fn overwrite(&self, node: u32, path: &Path, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.with_node(node, |node| {
            assert!(!node.running, "the files of a running node cannot be overwritten");
            let inode = node.files.file(path)?;
            let inode = node.files.inodes.get_mut(&inode).ok_or(io::ErrorKind::NotFound)?;
            inode.write(offset, bytes, u64::MAX);
            inode.persist(offset, bytes.len() as u64);
            Ok(())
        })
    }

    /// Makes the sector that holds the byte at `offset` of a file unreadable until it is written.
    pub fn make_unreadable(&self, node: u32, path: &Path, offset: u64) -> io::Result<()> {
        let sector_bytes = self.shared.enter().options.sector_bytes as u64;
        self.with_node(node, |node| {
            let inode = node.files.file(path)?;
            let inode = node.files.inodes.get_mut(&inode).ok_or(io::ErrorKind::NotFound)?;
            inode.make_unreadable(offset / sector_bytes);
            Ok(())
        })
    }

    /// Faults of a node's devices so far, by kind.
    pub fn device_faults(&self, node: u32) -> DeviceFaults {
        self.shared
            .enter()
            .nodes
            .get(&node)
            .map_or(DeviceFaults::default(), |node| node.device_faults)
    }

    /// Names in a directory of a node, running or not, sorted.
    pub fn list_files(&self, node: u32, path: &Path) -> io::Result<Vec<String>> {
        self.with_node(node, |node| node.files.list(path))
    }

    /// The contents of a file of a node, running or not.
    pub fn read_file(&self, node: u32, path: &Path) -> io::Result<Vec<u8>> {
        self.with_node(node, |node| {
            let inode = node.files.file(path)?;
            let inode = node.files.inodes.get(&inode).ok_or(io::ErrorKind::NotFound)?;
            let mut bytes = vec![0; inode.size as usize];
            inode.read(0, &mut bytes)?;
            Ok(bytes)
        })
    }

    /// Makes everything below a path fail with EIO, like a dead drive.
    pub fn fail_path(&self, node: u32, path: &Path) {
        let _ = self.with_node(node, |node| Ok(node.failed_paths.insert(path.to_owned())));
    }

    /// Ends the failure of a path.
    pub fn repair_path(&self, node: u32, path: &Path) {
        let _ = self.with_node(node, |node| Ok(node.failed_paths.remove(path)));
    }

    /// Stops all operations below a path, like a drive that hangs.
    pub fn stall_path(&self, node: u32, path: &Path) {
        let _ = self.with_node(node, |node| Ok(node.stalled_paths.insert(path.to_owned())));
    }

    /// Ends the stall of a path.
    pub fn release_path(&self, node: u32, path: &Path) {
        let _ = self.with_node(node, |node| Ok(node.stalled_paths.remove(path)));
    }

    /// Empties a path or a block device, as if a new drive were in its place. Only while the node does not run.
    pub fn wipe_path(&self, node: u32, path: &Path) -> io::Result<()> {
        self.with_node(node, |node| {
            assert!(!node.running, "the files of a running node cannot be wiped");
            node.files.wipe(path)
        })
    }

    /// Exchanges the drives that are mounted at two paths. Only while the node does not run.
    pub fn exchange_paths(&self, node: u32, one: &Path, other: &Path) -> io::Result<()> {
        self.with_node(node, |node| {
            assert!(!node.running, "the drives of a running node cannot be exchanged");
            node.files.exchange(one, other)
        })
    }

    /// Copies the drive that is mounted at one path to another, at one moment, like a snapshot of its volume.
    pub fn copy_path(&self, node: u32, from: &Path, to: &Path) -> io::Result<()> {
        self.with_node(node, |node| node.files.copy(from, to))
    }

    /// Creates a folder that is a mount, with a device number of its own. It is durable at once.
    pub fn mount(&self, node: u32, path: &Path) -> io::Result<()> {
        self.with_node(node, |node| node.files.mount(path))
    }

    /// Adds a blank block device of `size_bytes`. Its directory must exist.
    pub fn add_block_device(&self, node: u32, path: &Path, size_bytes: u64) -> io::Result<()> {
        self.with_node(node, |node| node.files.add_block_device(path, size_bytes))
    }

    /// Sets the capacity of a node's disk. If more is used, the disk is full.
    pub fn set_disk_capacity(&self, node: u32, bytes: u64) {
        let _ = self.with_node(node, |node| {
            node.disk_capacity_bytes = bytes;
            Ok(())
        });
    }

    /// Lets everyone have a lock on a node's files, even if another process has it.
    pub fn ignore_locks(&self, node: u32) {
        if let Some(node) = self.shared.enter().nodes.get_mut(&node) {
            node.ignores_locks = true;
        }
    }

    /// Sets how far a node's wall clock is ahead of the world's.
    pub fn set_clock_offset(&self, node: u32, offset_ms: i64) {
        let _ = self.with_node(node, |node| {
            node.clock_offset_ms = offset_ms;
            Ok(())
        });
    }

    fn with_node<T>(&self, number: u32, action: impl FnOnce(&mut Node) -> io::Result<T>) -> io::Result<T> {
        match self.shared.enter().nodes.get_mut(&number) {
            Some(node) => action(node),
            None => Err(io::Error::new(io::ErrorKind::NotFound, format!("node {number} was never started"))),
        }
    }

    /// Changes probabilities and speeds. Sector size and capacity of existing nodes stay.
    pub fn change_options(&self, change: impl FnOnce(&mut SimOptions)) {
        change(&mut self.shared.enter().options);
    }
}
