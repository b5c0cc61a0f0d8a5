//! Starts a core's part in linked buckets, and administers them.

use crate::bucket::listing::{BucketQuery, list_live};
use crate::bucket::lookup::live_record;
use crate::bucket::revocation::announce;
use crate::error::{Pending, StoreError};
use crate::link::coordination::context::{Context, not_linked};
use crate::link::coordination::node::{LinkCounters, NodeLink, NodeLinks};
use crate::link::inspection::examine::is_backed_up;
use crate::link::record::link_status::LinkStatus;
use crate::link::record::settings::LinkSettings;
use crate::link::record::step::{LinkOperation, Step};
use crate::link::record::wire::{decode, encode};
use crate::link::service::leader::stand_by;
use crate::link::service::linked_store::LinkedStore;
use crate::link::service::operations;
use crate::link::service::report::LinkReport;
use crate::link::service::worker::Worker;
use crate::store::Store;
use futures_channel::mpsc;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_io::Notify;
use openlake_remote::Remotes;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(250);
/// In ticks: how often a core reports the use of its drives, reads the records that it could not read before, and lists the
/// buckets in case it has missed a link.
const FILL_TICKS: u32 = 8;
const RETRY_TICKS: u32 = 40;
const LIST_TICKS: u32 = 2400;

/// One core's access to linked buckets. Cheap to clone.
#[derive(Clone)]
pub struct Links {
    context: Rc<Context>,
    /// On the core that leads: the id of each linked bucket's link and of the bucket, by name.
    known: Rc<RefCell<BTreeMap<String, (u64, u64)>>>,
    changed: Rc<Notify>,
}

/// Lives as long as the core's tasks. The cached links refer to their context.
struct Lifetime(Rc<Context>);

impl Drop for Lifetime {
    fn drop(&mut self) {
        self.0.forget_links(|_| false);
    }
}

impl Links {
    /// To be called once for each core's store.
    pub fn start(store: &Store, node: Arc<NodeLinks>, remotes: Rc<dyn Remotes>) -> Links {
        let (context, (queue, jobs)) = (Context::new(store, node, remotes), mpsc::unbounded());
        let (core, lifetime) = (context.node.join(queue), Lifetime(context.clone()));
        let (handler, buckets) = (Rc::downgrade(&context), Rc::downgrade(&store.buckets));
        store.coordinator.slots.on_job(Box::new(move |job| {
            let confirmed = buckets.upgrade().and_then(|buckets| announce::answer(&buckets, &job));
            let outcome = handler.upgrade().zip(decode(&job)).map(|(context, job)| context.submit(job));
            Box::pin(async move {
                if let Some(outcome) = outcome {
                    encode(&outcome.await)
                } else {
                    confirmed.unwrap_or_default()
                }
            })
        }));
        let checker = Rc::downgrade(&context);
        store.lifecycle.is_backed_up.get_or_init(|| {
            Rc::new(move |bucket, key| match checker.upgrade() {
                Some(context) => Box::pin(is_backed_up(context, bucket, key)),
                None => Box::pin(async { Ok(false) }),
            })
        });
        let links = Links {
            context: context.clone(),
            known: Rc::default(),
            changed: Rc::default(),
        };
        let watcher = links.clone();
        store.coordinator.runtime.spawn(Worker::run(context, jobs));
        store.coordinator.runtime.spawn(async move {
            let _lifetime = lifetime;
            watcher.watch(core).await;
        });
        links
    }
    /// The store for clients' requests.
    pub fn store(&self) -> LinkedStore {
        LinkedStore::new(&self.context)
    }
    /// Sets how many objects a round keeps in memory.
    pub fn set_plan_keys(&self, keys: usize) {
        self.context.plan_keys.set(keys);
    }

    /// Links a bucket, or changes the options of its link. It is in effect on every node when this returns.
    pub fn link<'a>(&'a self, bucket: &'a str, settings: LinkSettings) -> Pending<'a, ()> {
        Box::pin(self.link_to(bucket, settings, false))
    }
    /// The same, but objects from before the link replace newer ones at the remote, and a changed endpoint is accepted.
    pub fn force_link<'a>(&'a self, bucket: &'a str, settings: LinkSettings) -> Pending<'a, ()> {
        Box::pin(self.link_to(bucket, settings, true))
    }
    async fn link_to(&self, bucket: &str, settings: LinkSettings, is_forced: bool) -> Result<(), StoreError> {
        self.context.link_to(bucket, settings, is_forced).await?;
        self.changed.notify();
        Ok(())
    }

    /// The link of one bucket, with its counters, or the links of all.
    pub fn reports<'a>(&'a self, bucket: Option<&'a str>) -> Pending<'a, Vec<LinkReport>> {
        Box::pin(async move {
            let buckets = &self.context.store.buckets;
            let records = match bucket {
                Some(name) => vec![(name.to_owned(), live_record(buckets, name).await?)],
                None => list_live(buckets, &BucketQuery::ALL).await?,
            };
            let report = async |(name, _): (String, _)| match self.context.link(&name).await {
                Err(error) if error == not_linked(&name) || error == StoreError::NoSuchBucket => Ok(None),
                link => link?.report(bucket.is_some()).await.map(Some),
            };
            let linked = stream::iter(records.into_iter().filter(|(_, record)| record.view.link.is_some()));
            let reports: Vec<_> = linked.map(report).buffered(16).try_collect().await?;
            Ok(reports.into_iter().flatten().collect())
        })
    }

    /// This node's links, if this is the core that leads.
    pub fn of_node(&self) -> Vec<NodeLink> {
        let Context { store, node, leases, .. } = &*self.context;
        let of_bucket = |(name, (link, id)): (&String, &(u64, u64))| {
            let view = store.buckets.table.fresh(name).and_then(|bucket| bucket.link);
            let status = leases.borrow().get(id).zip(view).map(|(lease, view)| {
                let now_ms = store.coordinator.wall_ms();
                LinkStatus::of((name, view), &lease.state.borrow(), &lease.health.borrow(), now_ms)
            });
            NodeLink {
                bucket: name.clone(),
                counters: LinkCounters::of(node.counted(*link)),
                status,
            }
        };
        self.known.borrow().iter().map(of_bucket).collect()
    }

    /// Works on an operation for a few seconds. `token`: that of the previous step.
    pub fn step<'a>(&'a self, bucket: &'a str, operation: LinkOperation, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Step> {
        Box::pin(async move {
            live_record(&self.context.store.buckets, bucket).await?;
            operations::step(&self.context, bucket, operation, prefix, token).await
        })
    }

    /// Runs as long as its core. The first core stands by for every link.
    async fn watch(&self, core: usize) {
        let (context, store) = (&self.context, &self.context.store);
        let mut seen = 0;
        for tick in 1_u32.. {
            self.changed.wait_timeout(&store.coordinator.runtime, TICK).await;
            if !store.state.fences.is_loaded() {
                continue;
            }
            if tick % FILL_TICKS == 0 {
                let table = &store.buckets.table;
                context.forget_links(|link| table.fresh(&link.name).is_some_and(|view| view.for_owner() == link.bucket));
                if context.node.has_links() {
                    context.node.set_fill(core, store.drives.fullest());
                }
            }
            if core > 0 {
                continue;
            }
            if tick % LIST_TICKS == 0 {
                let _ = list_live(&store.buckets, &BucketQuery::ALL).await;
            }
            let changes = store.buckets.table.changes();
            if std::mem::replace(&mut seen, changes) != changes || tick % RETRY_TICKS == 0 {
                self.find_links().await;
            }
        }
    }

    async fn find_links(&self) {
        let store = &self.context.store;
        for name in store.buckets.table.maybe_linked() {
            let found = store.buckets.find(&name).await;
            let Some(ids) = found.ok().and_then(|bucket| Some((bucket.link?.id, bucket.id))) else {
                continue;
            };
            if self.known.borrow_mut().insert(name.clone(), ids) != Some(ids) {
                let links = self.clone();
                self.context.counters(ids.0);
                store.coordinator.runtime.spawn(async move {
                    stand_by(links.context.clone(), name, ids.0).await;
                    links.known.borrow_mut().retain(|_, known| *known != ids);
                });
            }
        }
    }
}
