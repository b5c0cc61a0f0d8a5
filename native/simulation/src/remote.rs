//! A remote S3 bucket for linked buckets. A rule decides the fate of each request, and a hook sees each change of the objects.
//!
//! It runs on no machine, so a request that was sent lands even if its sender has died. Effects that are due are applied whenever anyone
//! looks, in the order of their times.

mod client;
mod contents;

use crate::history::History;
use crate::random::Random;
use crate::value::{content, metadata};
use bytes::Bytes;
use contents::{Contents, Effect};
pub use contents::{Objects, StoredObject};
use openlake_io::{Instant, Runtime, SimOptions, SimWorld};
use openlake_remote::{Fault, Remotes};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

/// Shorter than a real one, so that doubts end soon.
pub const TIMEOUT: Duration = Duration::from_secs(4);
pub const MAX_REQUESTS: usize = 16;
/// In each direction.
const LATENCY: Duration = Duration::from_millis(5);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    Head,
    Get,
    List,
    Put,
    Delete,
    CreateUpload,
    PutPart,
    CompleteUpload,
    AbortUpload,
}

/// A request as the remote logs it.
#[derive(Clone, Debug)]
pub struct Request {
    pub node: u32,
    pub operation: Operation,
    /// With the link's prefix. Of a listing, its prefix.
    pub key: String,
}

impl Request {
    pub fn is(&self, operation: Operation, key: &str) -> bool {
        self.operation == operation && self.key == key
    }
}

/// What happens to a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    Answered,
    /// It fails without an effect.
    Refused(Fault),
    /// Its sender takes this much longer for the last piece of the body.
    SlowBody(Duration),
    /// It takes effect at once, and its answer takes this much longer.
    SlowAnswer(Duration),
    /// Its connection breaks, and it takes effect after this time, which is less than the timeout.
    LandsLate(Duration),
    /// Its connection breaks, and it never takes effect.
    Lost,
    /// The body ends halfway. That of an upload is stored so, under an ETag that is no MD5.
    Cut,
    /// The same for an upload that takes this long.
    SlowCut(Duration),
    /// The body has a wrong bit. That of an upload is stored so, under its own ETag.
    Flipped,
    /// An upload gets an ETag that only looks like an MD5.
    Encrypted,
}

/// How the remote is declared, and what it tells.
#[derive(Clone, Copy, Default)]
pub struct Profile {
    /// Like S3, it states the CRC-64 of each object.
    pub states_checksums: bool,
    pub max_parts: Option<u16>,
    pub deletes_only_own: bool,
}

type Rule = Box<dyn FnMut(&Request) -> Fate>;
type Hook = Box<dyn FnMut(&str, &Objects) -> Result<(), String>>;
/// The place of a key in listings; `None`: they omit it.
type Order = Box<dyn Fn(&str) -> Option<String>>;

struct State {
    contents: Contents,
    /// By their time, and then by their number.
    scheduled: BTreeMap<(Instant, usize), Effect>,
    requests: Vec<Request>,
    rule: Rule,
    hook: Hook,
    order: Order,
    endpoint: &'static str,
    profile: Profile,
    downloads: usize,
    most_downloads: usize,
    downloaded_bytes: u64,
}

fn wall_ms(at: Instant) -> u64 {
    SimOptions::default().start_wall_ms + at.since(Instant(0)).as_millis() as u64
}

/// A cheap handle.
#[derive(Clone)]
pub struct Remote {
    world: SimWorld,
    history: History,
    state: Rc<RefCell<State>>,
}

impl Remote {
    pub(crate) fn new(world: SimWorld, history: History) -> Remote {
        let state = State {
            contents: Contents::default(),
            scheduled: BTreeMap::new(),
            requests: Vec::new(),
            rule: Box::new(|_| Fate::Answered),
            hook: Box::new(|_, _| Ok(())),
            order: Box::new(|key| Some(key.to_owned())),
            endpoint: "https://simulated",
            profile: Profile::default(),
            downloads: 0,
            most_downloads: 0,
            downloaded_bytes: 0,
        };
        let state = Rc::new(RefCell::new(state));
        Remote { world, history, state }
    }

    /// The access of one core. Every declared name and bucket leads here.
    pub(crate) fn access(&self, runtime: &Runtime, node: u32) -> Rc<dyn Remotes> {
        Rc::new(client::Client::new(self.clone(), runtime.clone(), node))
    }

    /// Decides the fate of each request from now on.
    pub fn set_rule(&self, rule: impl FnMut(&Request) -> Fate + 'static) {
        self.state.borrow_mut().rule = Box::new(rule);
    }
    pub fn repair(&self) {
        self.set_rule(|_| Fate::Answered);
    }
    /// Gives a percentage of the requests any fate that a retry overcomes.
    pub fn make_unreliable(&self, percent: u64, mut random: Random) {
        self.set_rule(move |_| {
            let delay = Duration::from_millis(random.below(TIMEOUT.as_millis() as u64 * 9 / 10));
            let fates = [
                Fate::Refused(Fault::Throttled),
                Fate::Refused(Fault::Unavailable),
                Fate::SlowBody(delay),
                Fate::SlowAnswer(delay),
                Fate::LandsLate(delay),
                Fate::Lost,
                Fate::Cut,
            ];
            let fate = random.pick(&fates).copied().filter(|_| random.percent(percent));
            fate.unwrap_or(Fate::Answered)
        });
    }
    /// Calls `hook` with the key and all objects after each change by the cluster. Its errors are problems of the history.
    pub fn on_change(&self, hook: impl FnMut(&str, &Objects) -> Result<(), String> + 'static) {
        self.state.borrow_mut().hook = Box::new(hook);
    }

    /// A write by someone else than the cluster.
    pub fn write(&self, key: &str, value: u64, size: u64) {
        let object = StoredObject::new(Bytes::from(content(value, 0, size as usize)), metadata(value).pairs);
        let modified_ms = wall_ms(self.world.now());
        self.edit(|objects| objects.insert(key.to_owned(), StoredObject { modified_ms, ..object }));
    }
    /// The same by a program that keeps the object's other metadata.
    pub fn rewrite(&self, key: &str, value: u64, size: u64) {
        let known = self.objects().remove(key).map(|object| object.headers).unwrap_or_default();
        self.write(key, value, size);
        self.edit_object(key, |object| {
            let others: Vec<_> = known
                .into_iter()
                .filter(|(name, _)| object.headers.iter().all(|(own, _)| own != name))
                .collect();
            object.headers.extend(others);
        });
    }
    /// Any change by someone else than the cluster, or by a fault.
    pub fn edit<T>(&self, change: impl FnOnce(&mut Objects) -> T) -> T {
        self.settled(|state| change(&mut state.contents.objects))
    }
    pub fn edit_object(&self, key: &str, change: impl FnOnce(&mut StoredObject)) {
        self.edit(|objects| objects.get_mut(key).map(change));
    }
    pub fn now_ms(&self) -> u64 {
        wall_ms(self.world.now())
    }
    /// Decides the place of each key in listings, and whether they have it.
    pub fn set_order(&self, order: impl Fn(&str) -> Option<String> + 'static) {
        self.state.borrow_mut().order = Box::new(order);
    }
    /// Declares another endpoint. The objects stay. Returns the previous one.
    pub fn set_endpoint(&self, endpoint: &'static str) -> &'static str {
        std::mem::replace(&mut self.state.borrow_mut().endpoint, endpoint)
    }
    pub fn set_profile(&self, profile: Profile) {
        self.state.borrow_mut().profile = profile;
    }
    /// A delete by someone else than the cluster.
    pub fn delete(&self, key: &str) {
        self.settled(|state| state.contents.objects.remove(key));
    }

    pub fn objects(&self) -> Objects {
        self.settled(|state| state.contents.objects.clone())
    }
    /// The value of a key, by its metadata.
    pub fn value(&self, key: &str) -> Option<u64> {
        self.settled(|state| state.contents.objects.get(key)?.value())
    }
    pub fn open_uploads(&self) -> usize {
        self.settled(|state| state.contents.open_uploads())
    }
    /// All requests so far that `selects` accepts.
    pub fn requests(&self, selects: impl Fn(&Request) -> bool) -> Vec<Request> {
        self.settled(|state| state.requests.iter().filter(|request| selects(request)).cloned().collect())
    }
    pub fn count(&self, operation: Operation) -> usize {
        self.requests(|request| request.operation == operation).len()
    }
    /// The most downloads that were open at once.
    pub fn most_downloads(&self) -> usize {
        self.state.borrow().most_downloads
    }
    /// The bytes that downloads have asked for.
    pub fn downloaded_bytes(&self) -> u64 {
        self.state.borrow().downloaded_bytes
    }

    /// Applies the effects that are due, and then calls `look`.
    fn settled<T>(&self, look: impl FnOnce(&mut State) -> T) -> T {
        let (state, now) = (&mut *self.state.borrow_mut(), self.world.now());
        while let Some(due) = state.scheduled.first_entry().filter(|entry| entry.key().0 <= now) {
            let ((at, _), effect) = due.remove_entry();
            let Some(key) = state.contents.apply(effect, wall_ms(at)) else {
                continue;
            };
            let value = state.contents.objects.get(&key).map(StoredObject::value);
            self.history.event(now, &format!("the remote has {key}: {value:?}"));
            if let Err(problem) = (state.hook)(&key, &state.contents.objects) {
                self.history
                    .problem(now, format!("after a change of {key} at the remote: {problem}"));
            }
        }
        look(state)
    }
}
