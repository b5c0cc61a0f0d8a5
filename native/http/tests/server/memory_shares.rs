//! The long transfers of several users leave memory to another user. In simulated time, with 12 + 4 and the memory of a small core.

use crate::client::{Answer, Ask};
use crate::identities::in_session;
use crate::slow_clients::{Node, with_node_of};
use futures_util::future::join_all;
use openlake_object::Condition;
use std::time::Duration;

const KIB: usize = 1024;
const MIB: usize = 1024 * KIB;
const SECOND: Duration = Duration::from_secs(1);
const TEAMS: [&str; 3] = ["a", "b", "c"];

fn with_small_core(test: impl AsyncFnOnce(Node) + 'static) {
    with_node_of((12, 4), 1000, 26 * MIB, test);
}

fn content(bytes: usize) -> Vec<u8> {
    (0..251).collect::<Vec<u8>>().repeat(bytes.div_ceil(251))[..bytes].to_vec()
}

/// `limit`: lines of the role's record.
async fn add_role(node: &Node, name: &str, limit: &str) {
    let (catalog, record) = (&node.store.catalog, format!(".openlake.role.{name}"));
    let text = format!("role {name}\nid AROA{name}\npath /\n{limit}allow\naction s3:*\nresource *\n");
    catalog.create_bucket(&record).await.expect("the record is created");
    let written = catalog.write_bucket_settings(&record, "signer", Some(text.into()), Condition::None);
    written.await.expect("the role is stored");
}

/// Sends a request of a role, `bytes_per_second` at a time.
async fn ask_as(node: &Node, role: &str, ask: Ask, bytes_per_second: usize) -> Answer {
    let mut client = node.client().await;
    let bytes = in_session(&client, &format!("record role.{role}\n"), ask.payload("UNSIGNED-PAYLOAD"));
    let (socket, runtime) = (client.socket.clone(), node.runtime.clone());
    node.runtime.spawn(async move {
        for piece in bytes.chunks(bytes_per_second) {
            if socket.send(vec![piece.to_vec().into()]).await.is_err() {
                return;
            }
            runtime.sleep(SECOND).await;
        }
    });
    client.read(false).await
}

/// Uploads 4 MiB every second as the role `quick`. Returns the longest time that one took.
async fn quick_uploads(node: &Node, count: usize) -> Duration {
    let (mut longest, body) = (Duration::ZERO, content(4 * MIB));
    for number in 0..count {
        node.runtime.sleep(SECOND).await;
        let began = node.runtime.now();
        let answer = ask_as(node, "quick", Ask::new("PUT", "/bucket/quick").body(&body), usize::MAX).await;
        assert_eq!(answer.status, 200, "upload {number}: {}", answer.text());
        longest = longest.max(node.runtime.now().since(began));
    }
    longest
}

#[test]
fn slow_uploads_take_turns_and_no_upload_of_another_user_fails() {
    with_small_core(async |node| {
        for name in TEAMS.into_iter().chain(["quick"]) {
            add_role(&node, name, "").await;
        }
        let body = content(6 * MIB);
        let slow = (0..30).map(async |number| {
            node.runtime.sleep(Duration::from_millis(10) * number as u32).await;
            let ask = Ask::new("PUT", &format!("/bucket/{number}")).body(&body);
            ask_as(&node, TEAMS[number / 10], ask, 100 * KIB).await.status
        });
        let quick = async { (quick_uploads(&node, 20).await, quick_uploads(&node, 20).await) };
        let (statuses, (_, later_longest)) = futures_util::join!(join_all(slow), quick);
        assert!(
            later_longest < SECOND,
            "after the first stripes, its place is free: {later_longest:?}"
        );
        assert!(statuses.chunks(10).all(|team| team.contains(&200)), "{statuses:?}");
        let stored = statuses.iter().rposition(|status| *status == 200).expect("some are stored");
        assert!(node.ask(Ask::new("GET", &format!("/bucket/{stored}"))).await.body == body);
    });
}

#[test]
fn no_upload_is_refused_beside_many_users_with_a_slow_upload_each() {
    for (users, memory) in [(24, 26 * MIB), (200, 112 * MIB)] {
        with_node_of((12, 4), 1000, memory, async move |node| {
            let names: Vec<String> = (0..users).map(|number| format!("user{number}")).collect();
            for name in names.iter().map(String::as_str).chain(["quick"]) {
                add_role(&node, name, "").await;
            }
            let (body, end) = (content(2 * MIB), node.runtime.now().after(20 * SECOND));
            let slow = names.iter().map(async |name| {
                while node.runtime.now() < end {
                    let answer = ask_as(&node, name, Ask::new("PUT", "/bucket/slow").body(&body), 128 * KIB).await;
                    if answer.status == 200 {
                        return true;
                    }
                    assert_eq!(answer.status, 503, "{}", answer.text());
                }
                false
            });
            let (stored, _) = futures_util::join!(join_all(slow), join_all((0..3).map(|_| quick_uploads(&node, 10))));
            let stored = stored.iter().filter(|is_stored| **is_stored).count();
            assert!(stored >= memory / 2 / (2 * MIB), "{stored} of {users}");
            assert!(node.ask(Ask::new("GET", "/bucket/slow")).await.body == body);
        });
    }
}

#[test]
fn the_running_uploads_of_one_user_yield_to_the_many_of_a_later_one() {
    with_small_core(async |node| {
        for name in ["first", "later"] {
            add_role(&node, name, "").await;
        }
        let uploads = async |role: &str, count: usize, bytes: usize| {
            let upload = async |number| {
                let ask = Ask::new("PUT", &format!("/bucket/{role}-{number}")).body(&content(bytes));
                ask_as(&node, role, ask, MIB).await.status
            };
            join_all((0..count).map(upload)).await
        };
        let later = async {
            node.runtime.sleep(SECOND).await;
            uploads("later", 4, 8 * MIB).await
        };
        assert_eq!(
            futures_util::join!(uploads("first", 9, 15 * MIB), later),
            (vec![200; 9], vec![200; 4])
        );
    });
}

#[test]
fn transfers_that_wait_for_their_limit_hold_no_memory() {
    for method in ["PUT", "GET"] {
        with_small_core(async move |node| {
            add_role(&node, "quick", "").await;
            for name in TEAMS {
                add_role(&node, name, "bytes-per-second 2097152\n").await;
            }
            let body = content(12 * MIB);
            node.ask(Ask::new("PUT", "/bucket/large").body(&body)).await;
            let (sent, received) = if method == "PUT" {
                (&body[..], &[][..])
            } else {
                (&[][..], &body[..])
            };
            let paced = (0..30).map(async |number| {
                let answer = ask_as(&node, TEAMS[number % 3], Ask::new(method, "/bucket/large").body(sent), usize::MAX).await;
                assert!(answer.status == 200 && answer.body == received, "{method}: {}", answer.status);
            });
            let quick = async {
                node.runtime.sleep(5 * SECOND).await;
                join_all((0..4).map(|_| quick_uploads(&node, 10))).await
            };
            let (_, longest) = futures_util::join!(join_all(paced), quick);
            assert!(longest.iter().all(|time| *time < SECOND), "{method}: {longest:?}");
        });
    }
}

#[test]
fn downloads_that_never_pause_yield_to_another_user() {
    with_node_of((2, 2), 1000, 4 * MIB, async |node| {
        add_role(&node, "quick", "").await;
        for name in TEAMS {
            add_role(&node, name, "bytes-per-second 2097152\n").await;
        }
        let body = content(8 * MIB);
        node.ask(Ask::new("PUT", "/bucket/large").body(&body)).await;
        let downloads = (0..18).map(async |number| {
            let answer = ask_as(&node, TEAMS[number / 6], Ask::new("GET", "/bucket/large"), usize::MAX).await;
            assert!(answer.status == 503 || answer.body == body, "{}", answer.status);
            answer.status
        });
        let (statuses, longest) = futures_util::join!(join_all(downloads), quick_uploads(&node, 5));
        assert!(longest < 2 * SECOND, "{longest:?}");
        assert!(statuses.chunks(6).all(|team| team.contains(&200)), "{statuses:?}");
    });
}

#[test]
fn a_download_that_pauses_for_its_limit_reads_little_twice() {
    with_small_core(async |node| {
        add_role(&node, "slow", "bytes-per-second 65536\n").await;
        let body = content(24 * MIB);
        node.ask(Ask::new("PUT", "/bucket/large").body(&body)).await;
        let calls_before = node.world.calls.get();
        assert!(ask_as(&node, "slow", Ask::new("GET", "/bucket/large"), usize::MAX).await.body == body);
        let (calls, blocks) = (node.world.calls.get() - calls_before, body.len() as u64 / (128 << 10));
        assert!(calls < 3 * blocks, "{calls} calls for {blocks} blocks");
    });
}

#[test]
fn a_download_gets_as_much_of_a_byte_limit_as_each_upload() {
    with_small_core(async |node| {
        add_role(&node, "team", "bytes-per-second 1048576\n").await;
        let (small, large) = (content(6 * MIB), content(16 * MIB));
        node.ask(Ask::new("PUT", "/bucket/small").body(&small)).await;
        let uploads = (0..2).map(|_| ask_as(&node, "team", Ask::new("PUT", "/bucket/large").body(&large), usize::MAX));
        let download = async {
            node.runtime.sleep(3 * SECOND).await;
            let began = node.runtime.now();
            assert!(ask_as(&node, "team", Ask::new("GET", "/bucket/small"), usize::MAX).await.body == small);
            node.runtime.now().since(began)
        };
        let (uploads, took) = futures_util::join!(join_all(uploads), download);
        assert!(uploads.iter().all(|answer| answer.status == 200));
        // With a third of the limit, it takes 18 s.
        assert!(took < 22 * SECOND, "{took:?}");
    });
}
