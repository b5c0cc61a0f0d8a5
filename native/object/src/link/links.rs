//! Starts a core's part in linked buckets, and administers them.

use crate::bucket::listing::{BucketQuery, list_live};
use crate::bucket::lookup::live_record;
use crate::error::{Pending, StoreError};
use crate::link::context::{Context, Link, not_linked};
use crate::link::leader::stand_by;
use crate::link::node::{Node, NodeLink};
use crate::link::requests::Requests;
use crate::link::settings::LinkSettings;
use crate::link::signal::Signal;
use crate::link::state::Import;
use crate::link::status::LinkReport;
use crate::link::step::{LinkOperation, Progress, STEP, Step};
use crate::link::wire::{decode, encode};
use crate::link::worker::Worker;
use crate::store::Store;
use bytes::Bytes;
use futures_channel::mpsc;
use futures_util::{StreamExt, TryStreamExt, stream};
use openlake_remote::Remotes;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};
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
    changed: Rc<Signal>,
}

impl Links {
    /// To be called once for each core's store.
    pub fn start(store: &Store, remotes: Rc<dyn Remotes>) -> Links {
        let shared = store.state.links.get_or_init(|| Arc::new(Node::default())).clone();
        let (context, (queue, jobs)) = (
            Context::new(store, shared.downcast().unwrap_or_default(), remotes),
            mpsc::unbounded(),
        );
        let (core, requests) = (context.node.join(queue), Rc::new(Requests(context.clone())));
        store.links.set(Rc::downgrade(&requests) as Weak<Requests>);
        let handler = Rc::downgrade(&context);
        store.coordinator.slots.on_job(Box::new(move |job| {
            let outcome = handler.upgrade().zip(decode(&job)).map(|(context, job)| context.submit(job));
            Box::pin(async move {
                if let Some(outcome) = outcome {
                    encode(&outcome.await)
                } else {
                    Bytes::new()
                }
            })
        }));
        let links = Links {
            context: context.clone(),
            known: Rc::default(),
            changed: Rc::default(),
        };
        let watcher = links.clone();
        store.coordinator.runtime.spawn(Worker::run(context, jobs));
        store.coordinator.runtime.spawn(async move {
            let _requests = requests;
            watcher.watch(core).await;
        });
        links
    }
    /// Sets how many objects a round keeps in memory.
    pub fn set_plan_keys(&self, keys: usize) {
        self.context.plan_keys.set(keys);
    }

    /// Links a bucket, or changes the options of its link. It is in effect on every node when this returns.
    pub fn link<'a>(&'a self, bucket: &'a str, settings: LinkSettings) -> Pending<'a, ()> {
        Box::pin(async move { self.context.link_to(bucket, settings).await.inspect(|()| self.changed.notify()) })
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
        let of_bucket = |(name, (_, id)): (&String, &(u64, u64))| {
            let view = store.buckets.table.fresh(name).and_then(|bucket| bucket.link);
            let status = leases
                .borrow()
                .get(id)
                .zip(view)
                .map(|(lease, view)| lease.state.borrow().status(view, store.coordinator.wall_ms()));
            NodeLink {
                bucket: name.clone(),
                counters: node.counted(*id),
                status,
            }
        };
        self.known.borrow().iter().map(of_bucket).collect()
    }

    /// Works on an operation for a few seconds. `token`: that of the previous step.
    pub fn step<'a>(&'a self, bucket: &'a str, operation: LinkOperation, prefix: &'a str, token: Option<&'a str>) -> Pending<'a, Step> {
        Box::pin(async move {
            let coordinator = &self.context.store.coordinator;
            live_record(&self.context.store.buckets, bucket).await?;
            let mut link = self.context.link(bucket).await?;
            if !link.view.mode.imports() && matches!(operation, LinkOperation::Sync | LinkOperation::Warm | LinkOperation::Evict) {
                let message =
                    format!("The bucket {bucket} is linked in the mode Backup, expected ReadOnly or WriteBack for this operation.");
                return Err(StoreError::invalid_state(message));
            }
            let first = if operation == LinkOperation::Warm {
                LinkOperation::Sync
            } else {
                operation
            };
            let mut progress = token.map_or_else(
                || Ok(Progress::new(link.view.id, first)),
                |token| Progress::parse(token, link.view.id),
            )?;
            // A token must not lend the permission for one operation to another.
            if ![first, operation].contains(&progress.phase) {
                progress = Progress::new(link.view.id, first);
            }
            let until = coordinator.after(STEP);
            loop {
                let is_done = Box::pin(link.advance(prefix, &mut progress)).await?;
                if is_done && progress.phase != operation {
                    link.check_fits(progress.bytes).await?;
                    progress = Progress::new(link.view.id, operation);
                } else if is_done || coordinator.runtime.now() >= until {
                    return Ok(progress.into_step(is_done));
                }
                link = Some(self.context.link(bucket).await?)
                    .filter(|link| link.view.id == progress.link)
                    .ok_or_else(|| not_linked(bucket))?;
            }
        })
    }

    /// Runs as long as its core. The first core stands by for every link.
    async fn watch(&self, core: usize) {
        let (context, store) = (&self.context, &self.context.store);
        let mut seen = 0;
        for tick in 1_u32.. {
            self.changed.wait(&store.coordinator.runtime, TICK).await;
            if !store.state.fences.is_loaded() {
                continue;
            }
            if tick % FILL_TICKS == 0 {
                context.forget_links(|link| {
                    store
                        .buckets
                        .table
                        .fresh(&link.name)
                        .is_some_and(|view| view.for_owner() == link.bucket)
                });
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
                self.context.counters(ids.1);
                store.coordinator.runtime.spawn(async move {
                    stand_by(links.context.clone(), name, ids.0).await;
                    links.known.borrow_mut().retain(|_, known| *known != ids);
                });
            }
        }
    }
}

impl Link {
    /// Does the next part of a phase. Returns whether that was the last.
    async fn advance(&self, prefix: &str, progress: &mut Progress) -> Result<bool, StoreError> {
        match progress.phase {
            LinkOperation::Flush => self.flush(progress).await,
            LinkOperation::Warm => Box::pin(self.warm(prefix, progress)).await,
            LinkOperation::Evict => Ok(Box::pin(self.evict_page(prefix, progress)).await?),
            LinkOperation::Unlink { is_forced } => Box::pin(self.unlink(is_forced, progress)).await,
            LinkOperation::Sync => {
                let Progress { after, objects, bytes, .. } = progress.clone();
                let mut import = Import {
                    began_ms: 0,
                    after,
                    objects,
                    bytes,
                };
                let is_done = self.import_page(prefix, &mut import).await?;
                (progress.after, progress.objects, progress.bytes) = (import.after, import.objects, import.bytes);
                Ok(is_done)
            }
        }
    }

    /// Refuses a warm-up that would evict its own objects.
    async fn check_fits(&self, bytes: u64) -> Result<(), StoreError> {
        match self.size_limit().await {
            limit if bytes > limit => Err(StoreError::invalid_state(format!(
                "The objects to warm have {bytes} bytes, expected at most {limit}, above which the bucket {} evicts.",
                self.name
            ))),
            _ => Ok(()),
        }
    }
}
