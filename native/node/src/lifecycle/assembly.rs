//! The second step of a start: when all drives are open, each core starts its links, store and S3 port.

use crate::control::port::ControlPort;
use crate::control::{NoticeKind, remotes};
use crate::data_core::{self, Serving};
use crate::drives::missing;
use crate::lifecycle::ending::fail_start;
use crate::node::drive_record::{DriveIdentity, DriveRecord};
use crate::node::{Node, copy_for_core};
use crate::storage::Storage;
use openlake_fabric::Regions;
use openlake_folder::Folder;
use openlake_http::{Server, ServerOptions};
use openlake_io::{RemoteHandle, Runtime};
use openlake_object::{HealOptions, Links, LocalSlot, Store, StoreOptions};
use openlake_peer::{LocalDrive, Mesh, MeshOptions, PeerEvent, SlotServer, Versions};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

/// The node-wide state that each core needs.
#[derive(Clone)]
struct Assembly {
    boot: u32,
    /// All open drives, each with the core that owns it.
    drives: Vec<(LocalSlot, RemoteHandle)>,
}

/// Notes that a core has opened its drives. After the last one, all cores begin to serve.
pub(crate) fn report_opened(node: &Arc<Node>, core: usize, remote: RemoteHandle, drives: Vec<DriveRecord>) {
    let (remotes, assembly) = {
        let mut state = node.state();
        state.remotes.insert(core, remote.clone());
        state.drives.extend(drives);
        state.opened += 1;
        if state.stopping {
            remote.post(Box::new(|_runtime| data_core::stop()));
            return;
        }
        if state.opened < node.plan.cores {
            return;
        }
        state.drives.sort_by_key(|drive| drive.index);
        let boots = state.drives.iter().filter_map(|drive| Some(drive.result.as_ref().ok()?.boot));
        let Some(boot) = boots.max().or(node.plan.folder.as_ref().map(|_| 0)) else {
            let reasons: Vec<_> = state.drives.iter().filter_map(|drive| drive.result.clone().err()).collect();
            drop(state);
            return fail_start(node, &format!("no drive of this node can serve: {}", reasons.join("; ")));
        };
        state.boot = boot;
        let assembled = |record: &DriveRecord| {
            let DriveIdentity { drive, generation, .. } = *record.result.as_ref().ok()?;
            let owner = state.remotes.get(&record.core)?.clone();
            let slot = LocalSlot {
                slot: record.slot,
                drive,
                generation,
            };
            Some((slot, owner))
        };
        let drives = state.drives.iter().filter_map(assembled).collect();
        (state.remotes.clone(), Assembly { boot, drives })
    };
    for (core, remote) in remotes {
        let (node, assembly) = (node.clone(), assembly.clone());
        remote.post(Box::new(move |runtime| match assemble(core, runtime, &node, &assembly) {
            Ok(serving) => {
                serving.server.set_stalls(node.control.stalls.clone());
                data_core::serve(serving);
                report_serving(&node);
            }
            Err(text) => fail_start(&node, &text),
        }));
    }
}

/// Notes that a core serves. After the last one, the node has started.
fn report_serving(node: &Node) {
    let start = {
        let mut state = node.state();
        state.serving += 1;
        if state.serving < node.plan.cores {
            return;
        }
        state.start.take()
    };
    if let Some(started) = start {
        started(Ok(()));
    }
}

/// Starts everything that serves on the calling core.
fn assemble(core: usize, runtime: &Runtime, node: &Arc<Node>, assembly: &Assembly) -> Result<Serving, String> {
    let plan = &node.plan;
    if let Some(folder) = &plan.folder {
        return serve_folder(core, runtime, node, folder);
    }
    let regions: Rc<dyn Regions> = node.endpoints.join(core, runtime, plan.rdma.endpoints(runtime, plan.cores));
    let mesh = start_mesh((core, runtime), node, assembly, &regions)
        .map_err(|error| format!("cannot serve peers on {}: {error}", plan.listen_peer))?;
    let options = StoreOptions {
        node: plan.node,
        boot: assembly.boot,
        deadline: Duration::from_millis(plan.settings.peer_timeout_ms),
        body_bytes: usize::try_from(plan.body_budget_bytes).unwrap_or(usize::MAX),
        state: node.node_state.clone(),
        slots: assembly.drives.iter().map(|(slot, _)| *slot).collect(),
        drives: data_core::owned_drives().into_iter().map(|owned| owned.drive).collect(),
    };
    let store = Store::new(runtime, &mesh, options);
    store.drives.set_rebalance(plan.rebalance);
    let control = ControlPort::start(runtime, core, node.control_plane.clone(), node.control.clone());
    store.set_key_service(control.clone());
    let links = Links::start(&store, node.links.clone(), remotes::over(runtime, control.clone()));
    let store = links.store();
    let options = ServerOptions {
        listen: plan.listen_s3,
        tables: node.tables(),
        logs: node.logs.clone(),
        load: node.load.clone(),
    };
    let server = Server::start(runtime, &store, control.clone(), options)
        .map_err(|error| format!("cannot serve S3 on {}: {error}", plan.listen_s3))?;
    server.set_regions(regions);
    server.set_address_credits(node.address_credits.clone());
    server.set_cores((node.digest_cores.clone(), node.transfer_cores.clone()), core);
    if let Some(address) = plan.listen_s3_also {
        let listening = server.listen_also(address);
        listening.map_err(|error| format!("cannot serve S3 on {address}: {error}"))?;
    }
    let settling = store.clone();
    runtime.spawn(async move { settling.reconciler.resolve_loop().await });
    let healing = store.clone();
    runtime.spawn(async move { healing.drives.heal_loop(HealOptions::default()).await });
    let refreshing = store.clone();
    runtime.spawn(async move { refreshing.reconciler.cache_limits_loop().await });
    let (expiring, control_plane) = (store.clone(), node.control_plane.clone());
    runtime.spawn(async move { expiring.lifecycle.run(&|line| control_plane.log(line)).await });
    if core == 0 {
        runtime.spawn(missing::keep_looking(runtime.clone(), node.clone()));
    }
    Ok(Serving {
        mesh: Some(mesh),
        links: Some(links),
        storage: Storage::Drives(store),
        server,
        control,
        storage_listeners: Rc::default(),
    })
}

/// The S3 port over a folder: there are no drives to look after, and no other nodes.
fn serve_folder(core: usize, runtime: &Runtime, node: &Node, folder: &Folder) -> Result<Serving, String> {
    let listen = node.plan.listen_s3;
    let control = ControlPort::start(runtime, core, node.control_plane.clone(), node.control.clone());
    let options = ServerOptions {
        listen,
        tables: node.tables(),
        logs: node.logs.clone(),
        load: node.load.clone(),
    };
    let server = Server::start_over(runtime, folder.clone(), control.clone(), options);
    Ok(Serving {
        mesh: None,
        links: None,
        storage: Storage::Folder(folder.clone()),
        server: server.map_err(|error| format!("cannot serve S3 on {listen}: {error}"))?,
        control,
        storage_listeners: Rc::default(),
    })
}

fn start_mesh((core, runtime): (usize, &Runtime), node: &Node, assembly: &Assembly, regions: &Rc<dyn Regions>) -> std::io::Result<Mesh> {
    let plan = &node.plan;
    let own = data_core::owned_drives();
    let local = |(slot, owner): &(LocalSlot, RemoteHandle)| LocalDrive {
        slot: slot.slot,
        drive: own
            .iter()
            .find(|owned| owned.slot == slot.slot)
            .map(|owned| Rc::new(owned.drive.clone()) as Rc<dyn SlotServer>),
        owner: owner.clone(),
    };
    let budget_bytes = plan.peer_budget_bytes;
    let remote_memory = plan
        .rdma_links
        .of_core((core, runtime), plan.cores, &plan.rdma, regions, budget_bytes);
    let options = MeshOptions {
        cluster: plan.cluster,
        node: plan.node,
        boot: assembly.boot,
        versions: Versions::SPOKEN,
        budget_bytes,
        port: node.port.clone(),
        regions: Some(regions.clone()),
        remote_memory,
        secrets: plan.secrets.clone(),
        tls: plan.peer_tls.clone(),
        layout: copy_for_core(&plan.layout),
        clock: node.clock.clone(),
        fences: node.fences.clone(),
        drives: assembly.drives.iter().map(local).collect(),
        listen: Some(plan.listen_peer),
    };
    let mesh = Mesh::start(runtime, options)?;
    let control_plane = node.control_plane.clone();
    mesh.on_event(move |event| match event {
        PeerEvent::Replaced { .. } => control_plane.notice(NoticeKind::Replaced, event.to_string()),
        _ => control_plane.log(event.to_string()),
    });
    Ok(mesh)
}
