//! The wire format of a memory region that one node exposes to another.
//!
//! ```text
//! region   wire u8: 0 rxm | 1 xnet | 2 shm, endpoint bytes (its name in libfabric), address u64, length u64, key u64
//! ```

use super::{Cursor, DecodeError, Wire, Writer};
use openlake_fabric::{RemoteRegion, Wire as Protocol};

/// The maximum length of an endpoint name, in bytes.
const LONGEST_NAME: usize = 256;

const PROTOCOLS: [Protocol; 3] = [Protocol::Rxm, Protocol::Xnet, Protocol::Shm];

impl Wire for RemoteRegion {
    const MIN_BYTES: usize = 29;
    fn encode(&self, writer: &mut Writer<'_>) {
        let number = PROTOCOLS.iter().position(|protocol| *protocol == self.wire);
        writer.u8(number.map_or(u8::MAX, |number| number as u8));
        writer.bytes(&self.endpoint);
        writer.u64(self.address);
        writer.u64(self.length);
        writer.u64(self.key);
    }
    fn decode(cursor: &mut Cursor<'_>) -> Result<RemoteRegion, DecodeError> {
        let number = cursor.u8()?;
        let unknown = DecodeError::Unknown {
            field: "wire protocol of a region",
            value: number.into(),
        };
        let wire = *PROTOCOLS.get(usize::from(number)).ok_or(unknown)?;
        let endpoint = cursor.bytes()?;
        if endpoint.len() > LONGEST_NAME {
            return Err(DecodeError::Malformed { field: "region" });
        }
        Ok(RemoteRegion {
            wire,
            endpoint: endpoint.to_vec(),
            address: cursor.u64()?,
            length: cursor.u64()?,
            key: cursor.u64()?,
        })
    }
}
