//! Devices that hang while a drive is being opened: an early open never blocks for long.

use super::harness::*;
use crate::drive::Drive;
use crate::health::state::{DriveState, OpenError};
use crate::protocol::Answer;
use openlake_io::{OpenOptions, Runtime, SimOptions, SimWorld};
use std::cell::RefCell;
use std::net::{IpAddr, Ipv4Addr};
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

const HOME: &str = "/data";
const HOUR: Duration = Duration::from_secs(3600);

/// A world whose node 1 has ended and left a drive behind.
fn world_with_drive() -> SimWorld {
    let world = SimWorld::new(1, SimOptions::default());
    let runtime = start(&world);
    let filling = runtime.clone();
    let filled = async move {
        filling.create_directory(Path::new(HOME)).expect("a directory");
        filling.sync_directory(Path::new("/")).await.expect("a durable directory");
        let drive = open(&filling, Path::new(HOME)).await;
        let at = ballot(filling.wall_ms(), 1);
        assert_eq!(put(&drive, "a", at, 1, b"bytes").await, Answer::Ack);
    };
    world.run(&runtime, filled, HOUR);
    world.stop_node(1);
    world
}

fn start(world: &SimWorld) -> Runtime {
    world.start_node(1, IpAddr::V4(Ipv4Addr::new(10, 0, 0, 1)))
}

/// Opens a drive each of whose reads takes a second, and lets its device hang `after` that time until the drive was given out or given up.
fn open_and_hang(after: Duration) -> Result<(), OpenError> {
    let world = world_with_drive();
    world.change_options(|options| (options.read_stall_probability, options.read_stall) = (1.0, Duration::from_secs(1)));
    let (runtime, opened) = (start(&world), Rc::new(RefCell::new(None)));
    let (opening, outcome) = (runtime.clone(), opened.clone());
    runtime.spawn(async move {
        let drive = Drive::open_early_tuned(&opening, options(Path::new(HOME)), TINY).await;
        outcome.replace(Some(drive));
    });
    world.run_for(after);
    world.stall_path(1, Path::new(HOME));
    world.run_for(Duration::from_secs(60));
    let drive = opened.take().expect("nobody waits longer than a minute")?;
    assert!(
        matches!(drive.status().state, DriveState::Rebuilding(_)),
        "{:?}",
        drive.status().state
    );

    world.release_path(1, Path::new(HOME));
    let served = async move {
        drive.serving().await.expect("the drive serves");
        assert_eq!(drive.status().state, DriveState::Healthy);
        assert_eq!(read_all(&drive, "a").await, Some(b"bytes".to_vec()));
    };
    world.run(&runtime, served, HOUR);
    Ok(())
}

#[test]
fn a_drive_that_hangs_at_once_is_given_up() {
    let error = open_and_hang(Duration::ZERO);
    assert!(
        matches!(&error, Err(OpenError::Unavailable(text)) if text.contains("hangs")),
        "{error:?}"
    );
}

#[test]
fn a_drive_that_hangs_once_it_is_known_joins_when_it_answers() {
    // Two superblocks and eight roots have been read by then, and nothing else.
    assert_eq!(open_and_hang(Duration::from_millis(10_500)), Ok(()));
}

#[test]
fn a_late_drive_is_opened_however_long_its_device_hangs() {
    let world = world_with_drive();
    let (runtime, opened) = (start(&world), Rc::new(RefCell::new(None)));
    let (opening, outcome) = (runtime.clone(), opened.clone());
    world.stall_path(1, Path::new(HOME));
    runtime.spawn(async move {
        let drive = Drive::open_late(&opening, options(Path::new(HOME))).await;
        outcome.replace(Some(drive));
    });
    world.run_for(HOUR);
    assert!(opened.borrow().is_none(), "it was given up");
    world.release_path(1, Path::new(HOME));
    world.run_for(Duration::from_secs(60));
    let drive = opened.take().expect("it is opened").expect("it can be opened");
    assert_eq!(drive.why_over(), None);
    let read = async move { assert_eq!(read_all(&drive, "a").await, Some(b"bytes".to_vec())) };
    world.run(&runtime, read, HOUR);
}

/// A process that died holds its files until its last writes have ended. One of them may be of a root.
#[test]
fn a_start_waits_until_the_roots_are_let_go() {
    let world = world_with_drive();
    let runtime = start(&world);
    let (dying, held) = (runtime.clone(), Duration::from_secs(5));
    let opened = async move {
        let lock = OpenOptions {
            write: true,
            lock: true,
            ..OpenOptions::default()
        };
        let roots = dying.open(&Path::new(HOME).join("roots"), &lock).await.expect("the roots");
        let (began, holder) = (dying.now(), dying.clone());
        dying.spawn(async move {
            holder.sleep(held).await;
            drop(roots);
        });
        let drive = open(&dying, Path::new(HOME)).await;
        assert!(dying.now().since(began) >= held, "it opened while they were held");
        assert_eq!(read_all(&drive, "a").await, Some(b"bytes".to_vec()));
    };
    world.run(&runtime, opened, HOUR);
}
