//! Inspects libfabric for `openlake fabric check`.

use napi::Result;
use napi_derive::napi;
use openlake_fabric::Library;

/// What libfabric finds on this machine.
#[napi(object)]
pub struct FabricTools {
    /// Its release, as `1.17`; absent if it could not be loaded.
    pub release: Option<String>,
    /// Why it could not be loaded.
    pub reason: Option<String>,
    pub interfaces: Vec<FabricInterface>,
}

/// A network interface or device that one of its providers can use.
#[napi(object)]
pub struct FabricInterface {
    /// Such as `verbs;ofi_rxm`.
    pub provider: String,
    /// Such as `mlx5_0`.
    pub domain: String,
}

/// Loads and queries libfabric. Takes up to a second.
#[napi]
pub fn inspect_fabric() -> Result<FabricTools> {
    let library = match Library::load(Vec::new()) {
        Ok(library) => library,
        Err(error) => {
            return Ok(FabricTools {
                release: None,
                reason: Some(error.to_string()),
                interfaces: Vec::new(),
            });
        }
    };
    let interfaces = library.found().iter().map(|device| FabricInterface {
        provider: device.provider.clone(),
        domain: device.name.clone(),
    });
    Ok(FabricTools {
        release: Some(library.release()),
        reason: None,
        interfaces: interfaces.collect(),
    })
}
