//! Decides which paths a replica with a managed certificate answers: those with the token of one of its own CAs, and
//! those that its webhook configurations name.

use std::hint::black_box;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep_until, timeout};

use super::objects::{CertificateClient, CertificateWatch};
use super::path::{HOOKS, hook_of_plain_path, hook_of_token_path, token_path};
use super::state::{StoredSecret, Webhook};
use crate::engine::Hook;

/// The least time between two reads of the webhook configurations, which any caller can cause.
const READ_INTERVAL: Duration = Duration::from_millis(200);
/// The longest time for which a request waits for such a read. The API server waits three seconds for its answer.
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// The most requests that wait at once, since the unread body of each takes memory.
const MAX_WAITING: usize = 16;

/// The paths that a replica answers. It has no `Debug`, so that no token can be logged.
#[derive(Default)]
pub(super) struct AnsweredPaths(Vec<(String, Hook)>);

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
        Self(paths)
    }

    pub(super) fn find_hook(&self, path: &str) -> Option<Hook> {
        self.0.iter().find(|(answered, _)| is_equal_in_constant_time(answered, path)).map(|(_, hook)| *hook)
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

/// Finds the hook for the path of a request.
pub(crate) struct PathGuard {
    api: CertificateClient,
    watched: ArcSwap<AnsweredPaths>,
    waiting: Semaphore,
    reads: Mutex<Reads>,
}

/// The direct reads of the webhook configurations.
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
        self.watched.store(Arc::new(paths));
    }

    /// Returns the hook that is served at this path; `None` if the caller must get no answer.
    pub(crate) async fn find_hook(&self, path: &str) -> Option<Hook> {
        if let Some(hook) = self.watched.load().find_hook(path) {
            return Some(hook);
        }
        // The API server may learn of a renewal or a rollback before this replica's watches do.
        hook_of_plain_path(path).or_else(|| hook_of_token_path(path))?;
        let _place = self.waiting.try_acquire().ok()?;
        timeout(READ_TIMEOUT, self.find_hook_by_reading(path)).await.ok()?
    }

    /// Looks for the path in a read that starts after this call. Concurrent calls share one read.
    async fn find_hook_by_reading(&self, path: &str) -> Option<Hook> {
        let called_at = Instant::now();
        let mut reads = self.reads.lock().await;
        if reads.last.as_ref().is_none_or(|(started_at, _)| *started_at < called_at) {
            sleep_until(reads.next_at).await;
            let started_at = Instant::now();
            reads.next_at = started_at + READ_INTERVAL;
            let configurations = self.api.read_webhook_configurations().await.ok()?;
            let webhooks: Vec<Webhook> = configurations.into_iter().flat_map(|each| each.webhooks).collect();
            reads.last = Some((started_at, AnsweredPaths::new(None, &webhooks, 0)));
        }
        reads.last.as_ref()?.1.find_hook(path)
    }
}
