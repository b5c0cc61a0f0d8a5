//! A core that dies on a running node. The other cores continue to serve, and get all new connections.

mod support;

use openlake_node::{NoticeKind, start, stop};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpStream};
use std::sync::Arc;
use std::sync::mpsc::channel;
use support::{Folder, Notices, TIMEOUT, awaited, free_address, plan, status_of, tables};

const FIRST_PORT: u16 = 19_500;
const CONNECTIONS: usize = 50;

fn ask_whether_it_lives(address: SocketAddr) -> String {
    let mut stream = TcpStream::connect(address).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    stream
        .write_all(b"GET /-/live HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n")
        .unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).expect("a core answers");
    answer
}

#[test]
fn a_core_that_dies_leaves_all_new_connections_to_the_others() {
    for engine in ["auto", "poll"] {
        let folder = Folder(std::env::temp_dir().join(format!("openlake-dying-core-{}-{engine}", std::process::id())));
        let address = free_address();
        let (sender, notices) = channel();
        let (done, started) = awaited();
        let node = start(plan(engine, &folder.0, address), tables(), Arc::new(Notices(sender)), done);
        assert_eq!(started.recv_timeout(TIMEOUT), Ok(Ok(())));

        let remote = node.remote(1).expect("core 1 runs");
        remote.post(Box::new(|_runtime| panic!("this panic is part of the test")));
        let notice = notices.recv_timeout(TIMEOUT).expect("the death is reported");
        assert_eq!(
            notice,
            (NoticeKind::CoreLost, "core 1 died: this panic is part of the test".to_owned())
        );
        let status = status_of(&node);
        let serving = status.drives.iter().filter(|drive| drive.state != "Failed");
        assert_eq!(serving.map(|drive| drive.record.index).collect::<Vec<_>>(), [0, 2, 3]);
        for _ in 0..CONNECTIONS {
            let answer = ask_whether_it_lives(address);
            assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
        }

        let (done, stopped) = awaited();
        stop(&node, done);
        assert_eq!(stopped.recv_timeout(TIMEOUT), Ok(Ok(())));
    }
}
