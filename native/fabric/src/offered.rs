//! Registers local memory with libfabric for remote reads and writes.

use crate::abi::MemoryRegion;
use crate::devices::Device;
use crate::endpoint::Endpoint;
use crate::library::{FabricError, Library};
use crate::local_region::{Access, LocalRegion};
use crate::provider::Purpose;
use crate::region::RemoteRegion;
use crate::transfers::Transfers;
use crate::wire::Wire;
use bytes::Bytes;
use openlake_io::{AlignedBuffer, Runtime};
use std::cell::Cell;
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;

/// Offers memory regions at one address. Its endpoint makes progress only while the core's event loop runs.
pub struct Offers {
    transfers: Rc<Transfers>,
    wire: Wire,
    name: Vec<u8>,
    device: Device,
    access: Access,
    numbers: Cell<u64>,
}

impl Offers {
    /// `address`: where others reach this process; none for shared memory.
    pub fn new(
        runtime: &Runtime,
        library: &Arc<Library>,
        wire: Wire,
        address: Option<IpAddr>,
        access: Access,
    ) -> Result<Offers, FabricError> {
        let endpoint = Endpoint::open(library, wire, Purpose::Offer(address))?;
        let (name, device) = (endpoint.name()?, endpoint.device().clone());
        let transfers = Transfers::new(runtime, endpoint)?;
        runtime.spawn(transfers.clone().serve());
        Ok(Offers {
            transfers,
            wire,
            name,
            device,
            access,
            numbers: Cell::new(0),
        })
    }

    /// The device through which peers reach it.
    pub fn device(&self) -> &Device {
        &self.device
    }

    /// Registers the first `length` bytes of a buffer's capacity, until the result is dropped.
    pub fn offer(&self, mut memory: AlignedBuffer, length: usize) -> Result<OfferedRegion, FabricError> {
        memory.set_len(length);
        let room = memory.as_mut_slice();
        let (start, length) = (room.as_mut_ptr(), room.len());
        self.numbers.set(self.numbers.get() + 1);
        let (region, (address, key)) = self.transfers.with_endpoint(|endpoint| {
            // SAFETY: the buffer belongs to the result, and stays until the region is withdrawn. Its bytes are read only when others have
            // finished writing.
            unsafe {
                let region = endpoint.offer(start, length, self.access, self.numbers.get())?;
                Ok((region, endpoint.place(region, start)))
            }
        })?;
        Ok(OfferedRegion {
            transfers: self.transfers.clone(),
            region,
            memory: Arc::new(memory),
            remote: RemoteRegion {
                wire: self.wire,
                endpoint: self.name.clone(),
                address,
                length: length as u64,
                key,
            },
        })
    }
}

/// A buffer that others may read and write.
pub struct OfferedRegion {
    transfers: Rc<Transfers>,
    region: *mut MemoryRegion,
    memory: Arc<AlignedBuffer>,
    remote: RemoteRegion,
}

/// The bytes of a region.
struct View {
    memory: Arc<AlignedBuffer>,
    length: usize,
}

impl AsRef<[u8]> for View {
    fn as_ref(&self) -> &[u8] {
        let bytes = self.memory.as_slice();
        &bytes[..self.length.min(bytes.len())]
    }
}

impl LocalRegion for OfferedRegion {
    fn remote(&self) -> &RemoteRegion {
        &self.remote
    }

    fn bytes(&self, length: usize) -> Bytes {
        let memory = self.memory.clone();
        Bytes::from_owner(View { memory, length })
    }

    fn is_free(&mut self) -> bool {
        Arc::get_mut(&mut self.memory).is_some()
    }
}

impl Drop for OfferedRegion {
    fn drop(&mut self) {
        // A closed endpoint has no regions left.
        let _ = self.transfers.with_endpoint(|endpoint| {
            // SAFETY: it was offered by this endpoint, and is withdrawn once.
            unsafe { endpoint.withdraw(self.region) };
            Ok(())
        });
    }
}
