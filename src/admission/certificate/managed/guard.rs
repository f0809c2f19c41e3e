//! Decides which paths a replica with a managed certificate answers: those with the token of one of its own CAs, and
//! those that its webhook configurations name.
//!
//! An upgrade removes the plain paths before the leader can write the new ones, and the API server calls `/` in between.
//! So `/` is answered together with the plain paths, and all of them for a moment longer than they are registered.

use std::hint::black_box;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use jiff::Timestamp;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

use super::objects::{CertificateClient, CertificateWatch};
use super::path::{HOOKS, Route, hook_of_plain_path, hook_of_token_path, route_without_token, token_path};
use super::state::{StoredSecret, Webhook};
use crate::engine::Hook;

/// The least time between two reads of the webhook configurations and the Secret, which any caller can cause.
const READ_INTERVAL: Duration = Duration::from_millis(200);
/// The longest time for which a request waits for such a read. The API server waits three seconds for its answer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The most requests that wait at once, since the unread body of each takes memory.
const MAX_WAITING: usize = 16;
/// The time for which an API server may still call a path without a token after its replacement.
const LATE_CALLS: Duration = Duration::from_secs(3);

/// The paths that a replica answers. It has no `Debug`, so that no token can be logged.
#[derive(Default)]
pub(super) struct AnsweredPaths {
    paths: Vec<(String, Hook)>,
    /// True if the API server calls some webhook without a token.
    is_open: bool,
    /// The time at which that was last seen to end.
    closed_at: Option<Instant>,
}

impl AnsweredPaths {
    pub(super) fn new(secret: Option<&StoredSecret>, webhooks: &[Webhook], now: i64) -> Self {
        let mut paths = Vec::new();
        for authority in secret.map(|secret| secret.ca_bundle(now).0).unwrap_or_default() {
            // An inherited CA may be public, and so would be its token.
            if authority.is_issued_by_plimsoll {
                paths.extend(HOOKS.map(|hook| (token_path(hook, &authority), hook)));
            }
        }
        for webhook in webhooks {
            let entry = (webhook.path.clone(), webhook.hook);
            if !webhook.path.is_empty() && !paths.contains(&entry) {
                paths.push(entry);
            }
        }
        // A new registration has no path either, but can't be called before its `caBundle`, which is written later.
        let is_open = webhooks.iter().any(|webhook| {
            hook_of_plain_path(&webhook.path).is_some() || (webhook.path.is_empty() && !webhook.ca_bundle.is_empty())
        });
        Self { paths, is_open, closed_at: None }
    }

    /// Returns these paths as the successor of `previous`.
    pub(super) fn after(self, previous: &Self, now: Instant) -> Self {
        Self { closed_at: if previous.is_open { Some(now) } else { previous.closed_at }, ..self }
    }

    pub(super) fn find_route(&self, path: &str, now: Instant) -> Option<Route> {
        if let Some((_, hook)) = self.paths.iter().find(|(answered, _)| is_equal_in_constant_time(answered, path)) {
            return Some(Route::Hook(*hook));
        }
        let is_open = self.is_open || self.closed_at.is_some_and(|closed_at| now < closed_at + LATE_CALLS);
        if is_open { route_without_token(path) } else { None }
    }
}

/// Compares two texts in a time that does not tell where they differ.
fn is_equal_in_constant_time(left: &str, right: &str) -> bool {
    let mut difference = 0;
    for (left, right) in left.bytes().zip(right.bytes()) {
        difference = black_box(difference | (left ^ right));
    }
    difference == 0 && left.len() == right.len()
}

/// Finds the route for the path of a request.
pub(crate) struct PathGuard {
    api: CertificateClient,
    watched: ArcSwap<AnsweredPaths>,
    waiting: Semaphore,
    reads: Mutex<Reads>,
}

/// The direct reads of the webhook configurations and the Secret.
struct Reads {
    next_at: Instant,
    /// The start and the result of the last one that succeeded.
    last: Option<(Instant, AnsweredPaths)>,
}

impl PathGuard {
    /// Creates a guard that knows no path until the follower has given it some.
    pub(crate) fn new(watch: &CertificateWatch) -> Self {
        Self {
            api: watch.api.clone(),
            watched: ArcSwap::default(),
            waiting: Semaphore::new(MAX_WAITING),
            reads: Mutex::new(Reads { next_at: Instant::now(), last: None }),
        }
    }

    pub(super) fn set_watched_paths(&self, paths: AnsweredPaths) {
        self.watched.store(Arc::new(paths.after(&self.watched.load(), Instant::now())));
    }

    /// Returns what is served at this path; `None` if the caller must get no answer.
    pub(crate) async fn find_route(&self, path: &str) -> Option<Route> {
        if let Some(route) = self.watched.load().find_route(path, Instant::now()) {
            return Some(route);
        }
        // The API server may learn of a renewal or a rollback before this replica's watches do.
        if route_without_token(path).is_none() && hook_of_token_path(path).is_none() {
            return None;
        }
        let _place = self.waiting.try_acquire().ok()?;
        timeout(READ_TIMEOUT, self.find_route_by_reading(path)).await.ok()?
    }

    /// Looks for the path in a read that starts after this call. Concurrent calls share one read.
    async fn find_route_by_reading(&self, path: &str) -> Option<Route> {
        let called_at = Instant::now();
        let mut reads = self.reads.lock().await;
        if reads.last.as_ref().is_none_or(|(started_at, _)| *started_at < called_at) {
            sleep_until(reads.next_at).await;
            let started_at = Instant::now();
            reads.next_at = started_at + READ_INTERVAL;
            // The configurations may no longer name the path of a call that is under way, so the Secret counts too.
            let (configurations, secret) = tokio::join!(self.api.read_webhook_configurations(), self.api.read_secret());
            let webhooks: Vec<Webhook> = configurations.ok()?.into_iter().flat_map(|each| each.webhooks).collect();
            let mut paths = AnsweredPaths::new(secret.ok().as_ref(), &webhooks, Timestamp::now().as_second());
            if let Some((read_at, previous)) = &reads.last {
                paths = paths.after(previous, *read_at);
            }
            reads.last = Some((started_at, paths));
        }
        reads.last.as_ref()?.1.find_route(path, called_at)
    }
}
