//! A node that takes transfers over queue pairs, and the requests of their steps.

use crate::client::{Answer, Ask, Client};
use crate::pair_network::Network;
use crate::world::{World, tables};
use openlake_http::{Limits, LoadLedger, Server, ServerOptions, Sessions};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

pub const COOKIE: u32 = 0x1a2b_3c4d;
/// Queue pair 0x0123ab at 10.0.0.1.
const TOKEN: &str = "01ab23010000000000000000000000ffff0a0000010000000000000000000000000000000000000000010000";

/// A node of two cores, and a client's network.
pub struct Node {
    pub world: World,
    pub other: Server,
    pub other_load: Arc<LoadLedger>,
    pub network: Network,
}

impl Node {
    pub fn new(world: &World, limits: Limits) -> Node {
        let other_load = Arc::<LoadLedger>::default();
        let options = ServerOptions {
            listen: ([127, 0, 0, 1], 0).into(),
            tables: tables(limits),
            logs: Arc::default(),
            load: other_load.clone(),
        };
        let other = Server::start_over(&world.runtime, world.memory.clone(), world.control.clone(), options).expect("binds");
        other.open();
        let (network, sessions) = (Network::default(), Arc::<Sessions>::default());
        for server in [&world.server, &other] {
            server.set_queue_pairs(Rc::new(network.clone()), sessions.clone());
        }
        Node {
            world: world.clone(),
            other,
            other_load,
            network,
        }
    }

    pub async fn prepare(&self, changed: &[(&str, &str)]) -> Answer {
        self.world.ask(step("prepare", changed)).await
    }

    /// Prepares a transfer, and returns the session.
    pub async fn prepared(&self, changed: &[(&str, &str)]) -> String {
        let answer = self.prepare(changed).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        answer.header("x-amz-rdma-session").expect("a session").to_owned()
    }

    /// Sends `ready` to the other core.
    pub async fn ready(&self, session: &str, changed: &[(&str, &str)]) -> Answer {
        let changed = [changed, &[("x-amz-rdma-session", session)]].concat();
        let mut client = Client::connect(&self.world.runtime, self.other.local_address()).await;
        client.ask(step("ready", &changed)).await
    }

    pub async fn cancel(&self, session: &str) -> Answer {
        self.world.ask(step("cancel", &[("x-amz-rdma-session", session)])).await
    }

    /// Waits until `count` transfers have begun.
    pub async fn has_connected(&self, count: usize) {
        while self.network.state().peers.len() < count {
            self.world.runtime.sleep(Duration::from_millis(1)).await;
        }
    }

    /// Waits until the node has no queue pairs left.
    pub async fn is_idle(&self) {
        while self.network.state().pairs > 0 {
            self.world.runtime.sleep(Duration::from_millis(1)).await;
        }
    }
}

/// A request with the headers of every step; of two with the same name, the first counts.
pub fn step(name: &str, changed: &[(&str, &str)]) -> Ask {
    let cookie = format!("{COOKIE:08X}");
    let usual = [
        ("x-amz-rdma-protocol", "hipobj-rc-v2"),
        ("x-amz-rdma-op", "GET"),
        ("x-amz-rdma-target", "/bucket/object"),
        ("x-amz-rdma-size", "50000"),
        ("x-amz-rdma-token", TOKEN),
        ("x-amz-rdma-psn", "00000f"),
        ("x-amz-rdma-cookie", &cookie),
        ("x-amz-rdma-qpn", "123ab"),
        ("x-amz-rdma-mr-addr", "1000"),
        ("x-amz-rdma-mr-rkey", "2a"),
    ];
    let is_changed = |name: &str| changed.iter().any(|(known, _)| *known == name);
    let headers = changed.iter().chain(usual.iter().filter(|(name, _)| !is_changed(name)));
    headers.fold(Ask::new("POST", &format!("/.hipobj-rc/{name}")), |ask, (name, value)| {
        ask.header(name, value)
    })
}
