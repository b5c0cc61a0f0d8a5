//! Transfers under a small locked memory limit, whatever limit the user has.

use super::*;
use crate::process::limits::locked_memory_limit;
use std::process::{Command, Stdio};

const LIMIT_BYTES: u64 = 8 << 20;
const IS_ALONE: &str = "OPENLAKE_TEST_OWN_PROCESS";

/// Runs the calling test again in a process of its own, because a limit applies to all threads.
fn run_alone() {
    let thread = std::thread::current();
    let name = thread.name().expect("a test's thread has its name");
    let mut command = Command::new(std::env::current_exe().expect("the test has a path"));
    // A skip is reported on standard error.
    command.args(["--exact", name]).env(IS_ALONE, "yes").stderr(Stdio::inherit());
    let output = command.output().expect("the test can start itself");
    let text = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && text.contains(name), "{text}");
}

/// Subjects the calling thread's next ring to `RLIMIT_MEMLOCK`.
fn drop_capabilities() {
    let (version_3_of_this_thread, none) = ([0x2008_0522_u32, 0], [0_u32; 6]);
    // SAFETY: the arrays have the layout of the header and of the two capability sets, and live during the call.
    assert_eq!(unsafe { libc::syscall(libc::SYS_capset, &version_3_of_this_thread, &none) }, 0);
}

/// The limit is lowered last: the ring counts too, and the user's other processes may have locked more than the new limit.
fn limited_engine() -> io::Result<UringEngine> {
    drop_capabilities();
    let engine = UringEngine::new()?;
    let bytes = locked_memory_limit().min(LIMIT_BYTES);
    let limit = libc::rlimit {
        rlim_cur: bytes,
        rlim_max: bytes,
    };
    // SAFETY: `limit` is readable for the call's duration.
    assert_eq!(unsafe { libc::setrlimit(libc::RLIMIT_MEMLOCK, &limit) }, 0);
    Ok(engine)
}

#[test]
fn transfers_beyond_the_locked_memory_limit_fall_back() {
    if std::env::var_os(IS_ALONE).is_none() {
        return run_alone();
    }
    with_prepared_engine(limited_engine, |mut engine| {
        assert!(engine.registered.is_none(), "a small limit is left to the rings");
        let length = (locked_memory_limit() as usize + MIB).next_multiple_of(MIB);
        let arena = arena::install(2 * length).expect("there is memory").expect("it is not empty");
        let mut probe = Probe::new();
        engine.ring.submitter().register_probe(&mut probe).expect("the kernel has probes");
        engine.registered = Registered::new(&engine.ring, &probe, arena);
        assert_eq!(engine.write_and_read(vec![pooled(0, length)]), (0, 0));

        let (sender, receiver) = forced();
        assert!(set_option(&receiver, libc::SOL_SOCKET, libc::SO_RCVBUF, 200 * KIB));
        let reader = read_all(receiver);
        engine.zero_copy.limit_bytes = 2 * length;
        engine.send(&sender, vec![pooled(0, length)]);
        engine.send(&sender, vec![pooled(1, 128 * KIB)]);
        drop(sender);
        assert!(reader.join().expect("it reads") == [pattern(0, length), pattern(1, 128 * KIB)].concat());
        engine.await_notifications();
        assert_eq!(work_counts().zero_copy_fallbacks, 1, "the second send did not try");
    });
}
