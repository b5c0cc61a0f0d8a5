//! GETs of small objects. One thread drives many connections, so that a high rate costs no context switches.

use crate::client::{Call, Client};
use crate::load::meter::{ERROR_PAUSE, Meter, Window, now_ns};
use crate::load::options::Load;
use crate::options::Endpoint;
use futures_util::future::join_all;
use openlake_client::CaBundle;
use openlake_codec::sign::Signer;
use openlake_io::{EngineKind, Runtime};
use std::cell::RefCell;

pub fn run(
    load: &Load,
    window: Window,
    engine: EngineKind,
    ca_bundle: Option<&CaBundle>,
    connections: impl Iterator<Item = u32>,
) -> Result<Meter, String> {
    let runtime = Runtime::new(engine).map_err(|error| format!("cannot start the I/O engine: {error}"))?;
    let meter = RefCell::new(window.await_start());
    let read = async |connection: u32| {
        let index = connection as usize % load.endpoints.len();
        let address = load.endpoints[index];
        let endpoint = Endpoint {
            address,
            host: address.to_string(),
            ca_bundle: ca_bundle.cloned(),
        };
        let signer = Signer::new(&load.credentials.access_key, &load.credentials.secret_key, &load.region);
        let mut client = Client::new(&runtime, &endpoint, signer, None);
        let mut next_object = load.random_objects(connection);
        while window.is_open() {
            let path = format!("/{}", load.location(next_object()));
            let began_ns = now_ns();
            let problem = match client.call(Call::new("GET", &path, "")).await {
                Ok(reply) if reply.status == 200 && reply.body.len() as u64 == load.size_bytes => {
                    meter.borrow_mut().record(&window, (began_ns, now_ns()), Some(index));
                    continue;
                }
                Ok(reply) if reply.status == 200 => format!("received {} bytes, expected {}", reply.body.len(), load.size_bytes),
                Ok(reply) => format!("status {}: {}", reply.status, String::from_utf8_lossy(&reply.body)),
                Err(error) => error.to_string(),
            };
            meter.borrow_mut().fail(format!("GET {address}{path}: {problem}"));
            runtime.sleep(ERROR_PAUSE).await;
        }
    };
    runtime.run(join_all(connections.map(read)));
    Ok(meter.into_inner())
}
