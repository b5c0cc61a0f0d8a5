//! Links a bucket, and changes its link. The bucket's record names the link, so the revision fence applies it to every request.

use crate::bucket::buckets::{MAX_RACES, record_name, replace_as};
use crate::bucket::cache_limits::require_durable;
use crate::bucket::lookup::live_record;
use crate::bucket::preflight::check_change;
use crate::bucket::record::{BucketRecord, BucketState};
use crate::bucket::revision::bring_into_force;
use crate::bucket::settings;
use crate::commit::condition::Condition;
use crate::error::{BodyError, StoreError};
use crate::lifecycle::daily;
use crate::lifecycle::rules::Rules;
use crate::link::coordination::context::{Context, Link};
use crate::link::decision::table::is_confirmed_after_change;
use crate::link::record::failure::Cause;
use crate::link::record::health::{Health, Verification};
use crate::link::record::settings::{Binding, Expiration, LinkSettings, setting_name};
use crate::list::page::{Listing, list_heads};
use crate::set::bucket_view::{BucketView, LinkView, Versioning};
use bytes::Bytes;
use openlake_drive::Kind;
use openlake_remote::{ListedPage, Mode, Target};
use std::rc::Rc;

impl Context {
    /// Links a bucket, or changes the options of its link to the same target. `is_forced`: pending versions may replace newer objects,
    /// and the remote's endpoint is accepted whatever it has.
    pub async fn link_to(self: &Rc<Self>, name: &str, mut wanted: LinkSettings, is_forced: bool) -> Result<(), StoreError> {
        let (buckets, mode) = (&self.store.buckets, wanted.target.mode);
        wanted.mirrors_deletes = mode == Mode::WriteBack || mode == Mode::Backup && wanted.mirrors_deletes;
        let first = live_record(buckets, name).await?.view;
        check_kind(name, first, mode)?;
        let (id, binding) = match first.link {
            Some(view) => {
                let known = self.link(name).await?;
                let binding = self.rebind(&known, &wanted, is_forced).await?;
                wanted.guards_fetched = wanted.guards_fetched.or(known.settings.guards_fetched);
                if known.settings == wanted && known.binding == binding && !view.is_unlinking {
                    return bring_into_force(buckets, name, first).await;
                }
                check_target(name, &known.settings.target, &wanted.target)?;
                prepare_change(&known, view, &wanted, &binding).await?;
                (view.id, binding)
            }
            None => self.bind(name, first, &wanted, is_forced).await?,
        };
        let previous_mode = first.link.map(|view| view.mode);
        if mode == Mode::WriteBack && !is_forced && previous_mode != Some(mode) {
            self.require_no_expiration(name, &wanted.target).await?;
        }
        if mode.uploads() && !previous_mode.is_some_and(|previous| previous.uploads()) {
            self.require_durable_remote(name, &wanted.target).await?;
        }
        let text = Some(wanted.encode(&binding).into());
        settings::write(buckets, name, &setting_name(id), text, &Condition::None).await?;
        let link = LinkView {
            id,
            mode,
            mirrors_deletes: wanted.mirrors_deletes,
            is_unlinking: false,
        };
        self.commit_link(name, first, link).await
    }

    /// The ID and the binding of a new link.
    async fn bind(&self, name: &str, bucket: BucketView, wanted: &LinkSettings, is_forced: bool) -> Result<(u64, Binding), StoreError> {
        if wanted.target.mode == Mode::ReadOnly && self.has_objects(bucket).await? {
            return Err(StoreError::invalid_state(format!(
                "The bucket {name} has objects, expected an empty one for the mode ReadOnly."
            )));
        }
        let endpoint = self.probe(name, &wanted.target).await?;
        let ballot = self.store.buckets.coordinator.next_ballot(bucket.revision);
        let compare_before_ms = if is_forced { 0 } else { ballot.time_ms() };
        let mut binding = Binding::default().with_endpoint(&endpoint, compare_before_ms, 0);
        binding.confirmed_expirations.clone_from(&wanted.remote_expirations);
        Ok((ballot.clock, binding))
    }

    /// The binding of a link that changes. Only force moves it to the remote's present endpoint.
    async fn rebind(&self, known: &Link, wanted: &LinkSettings, is_forced: bool) -> Result<Binding, StoreError> {
        let mut binding = known.binding.clone();
        if is_forced {
            let remote = known.any_remote().await?;
            require_same_remote(known, remote.endpoint()).await?;
            if known.check_endpoint(&*remote).is_err() {
                self.probe(&known.name, &known.settings.target).await?;
            }
            binding = binding.with_endpoint(remote.endpoint(), 0, self.store.buckets.coordinator.wall_ms());
        }
        binding.confirmed_expirations = confirmed_expirations(known, wanted, &binding.endpoint);
        binding.is_guard_inherited &= wanted.guards_fetched.is_none();
        Ok(binding)
    }

    /// Puts the link into the bucket's record, unless that has another bucket or link by now than `first`.
    async fn commit_link(&self, name: &str, first: BucketView, link: LinkView) -> Result<(), StoreError> {
        for _ in 0..MAX_RACES {
            let old = live_record(&self.store.buckets, name).await?;
            if (old.view.id, old.view.link.map(|link| link.id)) != (first.id, first.link.map(|link| link.id)) {
                break;
            }
            check_kind(name, old.view, link.mode)?;
            match self.set_link(name, &old, Some(link)).await {
                Err(StoreError::ConditionalConflict) => {}
                set => return set,
            }
        }
        Err(StoreError::ConditionalConflict)
    }

    /// Replaces the link in this record, and returns once that is in effect.
    pub async fn set_link(&self, name: &str, old: &BucketRecord, link: Option<LinkView>) -> Result<(), StoreError> {
        let buckets = &self.store.buckets;
        check_change(&buckets.coordinator, &[&record_name(name)]).await?;
        let new = replace_as(buckets, name, old, BucketView { link, ..old.view }, BucketState::Live).await?;
        bring_into_force(buckets, name, new.view).await.map_err(StoreError::after_a_write)
    }

    async fn has_objects(&self, bucket: BucketView) -> Result<bool, StoreError> {
        let mut next = Some(Bytes::new());
        while let Some(after) = next {
            let page = list_heads(&self.store.coordinator, bucket.for_owner(), &Listing::new(b"", b"", &after, 1)).await?;
            if !page.rows.is_empty() {
                return Ok(true);
            }
            next = page.next;
        }
        Ok(false)
    }

    /// Finds a wrong address, bucket or key while the caller can still correct it. Returns the endpoint.
    async fn probe(&self, name: &str, target: &Target) -> Result<String, StoreError> {
        Ok(self.first_page(name, target, "").await?.0)
    }

    /// The endpoint, and its first key with a prefix.
    async fn first_page(&self, name: &str, target: &Target, prefix: &str) -> Result<(String, ListedPage), StoreError> {
        let list = async || {
            let remote = self.remotes.open(name, target).await?;
            Ok((remote.endpoint().to_owned(), remote.list(prefix, "", 1).await?))
        };
        self.retrying(list).await.map_err(|failure| match failure.is_transient() {
            true => failure.into(),
            false => StoreError::Body(BodyError::new("InvalidRequest", failure.text)),
        })
    }

    /// A rule that was written for the local objects would delete the remote's old ones too, such as a backup that is being restored.
    async fn require_no_expiration(&self, name: &str, target: &Target) -> Result<(), StoreError> {
        let setting = settings::read(&self.store.buckets, name, daily::SETTING).await?;
        for prefix in setting
            .iter()
            .flat_map(|setting| Rules::parse(&setting.text).prefixes_of_objects(false))
        {
            let (_, page) = self.first_page(name, target, &String::from_utf8_lossy(&prefix)).await?;
            if let Some(listed) = page.objects.first() {
                return Err(StoreError::invalid_state(format!(
                    "The bucket {name} has a lifecycle rule that can expire objects of the remote, such as {}, and the mode WriteBack \
                     would delete them there. Remove the rule first, in an OpenLakeBucket with 'lifecycle: []'. You can add it again \
                     once the bucket is linked.",
                    listed.key
                )));
            }
        }
        Ok(())
    }

    /// A failed request is ignored, as credentials that are limited to a prefix may not send it. Uploads detect a cache bucket too.
    async fn require_durable_remote(&self, name: &str, target: &Target) -> Result<(), StoreError> {
        let is_cache = async { self.remotes.open(name, target).await?.is_cache().await };
        if is_cache.await != Ok(true) {
            return Ok(());
        }
        let (Target { remote, bucket, .. }, mode) = (target, target.mode.name());
        let message =
            format!("{remote}/{bucket} is a cache bucket, which may drop any object, expected a durable one for the mode {mode}.");
        Err(StoreError::Body(BodyError::new("InvalidRequest", message)))
    }
}

/// Those of `wanted` that are confirmed once it has replaced the options of `known`.
fn confirmed_expirations(known: &Link, wanted: &LinkSettings, endpoint: &str) -> Vec<Expiration> {
    let keeps_endpoint = known.binding.endpoint.is_empty() || known.binding.endpoint == endpoint;
    let keeps_both = keeps_endpoint && known.view.mode == wanted.target.mode;
    let is_confirmed = |rule: &&Expiration| {
        let was_confirmed = known
            .settings
            .remote_expirations
            .contains(rule)
            .then(|| known.binding.is_confirmed(rule));
        is_confirmed_after_change(was_confirmed, keeps_both)
    };
    wanted.remote_expirations.iter().filter(is_confirmed).cloned().collect()
}

/// Cores learn of a new endpoint one after the other. One that still has the old one would accept that instead.
async fn require_same_remote(link: &Link, endpoint: &str) -> Result<(), StoreError> {
    let state = link.state().await?;
    let mut failures = state.upload_failure.iter().chain(&state.import_failure);
    match failures.find(|failure| failure.cause == Cause::Suspended) {
        Some(failure) if endpoint == link.binding.endpoint => Err(StoreError::Unavailable(format!(
            "not all nodes have applied the last change of the remote yet: {}",
            failure.text
        ))),
        _ => Ok(()),
    }
}

/// A delete that was made to stay local must not reach the remote after a change of the link.
async fn require_settled_deletes(link: &Link) -> Result<(), StoreError> {
    let (deletes, _) = link.select(Bytes::new(), &|_, head| head.kind == Kind::Tombstone).await?;
    deletes.keys().next().map_or(Ok(()), |key| {
        let key = String::from_utf8_lossy(key);
        let reason = format!("the delete of {key} is pending, and would now reach the remote. Flush the bucket first");
        Err(StoreError::Unavailable(reason))
    })
}

fn check_kind(name: &str, bucket: BucketView, mode: Mode) -> Result<(), StoreError> {
    require_durable(name, bucket, "a link to a remote")?;
    if mode.imports() && bucket.versioning != Versioning::Off {
        let mode = mode.name();
        return Err(StoreError::invalid_state(format!(
            "The bucket {name} has versioning, so the mode is {mode}, expected Backup."
        )));
    }
    Ok(())
}

fn check_target(name: &str, known: &Target, wanted: &Target) -> Result<(), StoreError> {
    let mode = if wanted.mode == Mode::WriteBack { wanted.mode } else { known.mode };
    if *wanted == (Target { mode, ..known.clone() }) {
        return Ok(());
    }
    let (Target { remote, bucket, .. }, prefix, mode) = (known, &known.prefix, known.mode);
    Err(StoreError::invalid_state(format!(
        "The bucket {name} is linked to {remote}/{bucket}/{prefix} in the mode {}. Unlink it first: only its options can change, and its \
         mode to WriteBack.",
        mode.name()
    )))
}

/// What must be recorded or true before a link with this `view` gets other settings.
async fn prepare_change(known: &Link, view: LinkView, wanted: &LinkSettings, binding: &Binding) -> Result<(), StoreError> {
    let mode = wanted.target.mode;
    let has_new_endpoint = binding.endpoint != known.binding.endpoint;
    if mode.uploads() && has_new_endpoint {
        Health::update(known, &|health| health.running = Some(Verification::default())).await?;
    }
    if wanted.mirrors_deletes && !view.mirrors_deletes && view.mode.uploads() {
        require_settled_deletes(known).await?;
    }
    Ok(())
}
