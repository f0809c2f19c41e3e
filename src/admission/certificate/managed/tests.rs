//! Tests the renewal steps and one replica against in-memory objects and a simulated clock.

use std::time::Duration;

use rustls::sign::CertifiedKey;
use tokio::time::Instant;

use super::follower::{REPAIR_SECONDS, ReplicaCertificateState};
use super::guard::AnsweredPaths;
use super::issue::{
    CA_LIFETIME_SECONDS, SecretChange, build_change_replacing_ca_bundle, generate_certificate_authority,
    issue_certificate,
};
use super::path::{HOOKS, Route, plain_path, token_path};
use super::plan::{
    CA_BUNDLE_PROPAGATION_DELAY, CA_OVERLAP_SECONDS, LeaderTask, RenewalInputs, decide_next_renewal_step,
};
use super::state::{
    CA_CRT, CA_KEY, RENEW_ANNOTATION, RENEWED_ANNOTATION, StoredSecret, TLS_CRT, TLS_KEY, Webhook, WebhookTrust,
};
use super::x509::CaBundle;
use crate::engine::Hook;

const DNS_NAME: &str = "plimsoll.system.svc";
const DAY: i64 = 24 * 60 * 60;
const RENEWAL_STEPS: [&str; 5] = ["add", "publish", "wait", "issue", "paths"];

struct Cluster {
    secret: StoredSecret,
    webhooks: Vec<Webhook>,
    /// The webhooks as cached by the slowest API server, which receives a change only when the simulated clock
    /// advances.
    propagated: Vec<Webhook>,
    unchanged_for: Duration,
    now: i64,
    replica: ReplicaCertificateState,
    /// The steps after which an API server would have rejected the replica's certificate, or got a 404.
    refused_after: Vec<&'static str>,
}

impl Cluster {
    fn empty() -> Self {
        let webhooks = HOOKS.map(|hook| Webhook {
            name: format!("{hook:?}"),
            hook,
            ca_bundle: Vec::new(),
            path: String::new(),
            has_service: true,
        });
        Self {
            secret: StoredSecret::default(),
            webhooks: webhooks.to_vec(),
            propagated: webhooks.to_vec(),
            unchanged_for: Duration::ZERO,
            now: 1_800_000_000,
            replica: ReplicaCertificateState::default(),
            refused_after: Vec::new(),
        }
    }

    fn with_issued_certificate() -> Self {
        let mut cluster = Self::empty();
        cluster.run_steps_until_idle();
        cluster.advance_clock(60);
        cluster.refused_after.clear();
        cluster
    }

    fn advance_clock(&mut self, seconds: i64) {
        self.now += seconds;
        self.unchanged_for += Duration::from_secs(seconds.unsigned_abs());
        self.propagated.clone_from(&self.webhooks);
    }

    /// Runs renewal steps until no work remains, and returns the names of the steps.
    fn run_steps_until_idle(&mut self) -> Vec<&'static str> {
        let mut steps = Vec::new();
        while let Some(step) = self.run_next_step() {
            steps.push(step);
            assert!(steps.len() < 20, "{steps:?}");
        }
        steps
    }

    fn run_next_step(&mut self) -> Option<&'static str> {
        self.sync_replica();
        let (secret, unchanged_for, now) = (self.secret.clone(), self.unchanged_for, self.now);
        let inputs =
            RenewalInputs { secret: &secret, webhooks: &self.webhooks, unchanged_for, dns_name: DNS_NAME, now };
        let name = match decide_next_renewal_step(&inputs) {
            LeaderTask::Idle => return None,
            LeaderTask::AddAuthority { kept, .. } => {
                self.apply_secret_change("add", generate_certificate_authority(&secret, &kept, now).unwrap())
            }
            LeaderTask::IssueCertificate(signer) => {
                self.apply_secret_change("issue", issue_certificate(&secret, *signer, DNS_NAME, now).unwrap())
            }
            LeaderTask::DropOldAuthorities(bundle) => {
                self.apply_secret_change("drop", build_change_replacing_ca_bundle(&bundle))
            }
            LeaderTask::PublishCaBundle(bundle) => {
                self.set_ca_bundles(&bundle.to_pem());
                "publish"
            }
            LeaderTask::PublishPaths(changed) => {
                for webhook in changed {
                    let index = usize::from(webhook.hook == Hook::Validate);
                    self.webhooks[index] = webhook;
                }
                self.unchanged_for = Duration::ZERO;
                "paths"
            }
            LeaderTask::WaitForPropagation => {
                self.advance_clock(CA_BUNDLE_PROPAGATION_DELAY.as_secs().try_into().unwrap());
                "wait"
            }
        };
        self.sync_replica();
        let is_trusted = self.replica.pair.as_ref().is_some_and(|pair| self.is_trusted_by_all_api_servers(pair));
        if !is_trusted || !self.webhooks.iter().chain(&self.propagated).all(|webhook| self.answers(&webhook.path)) {
            self.refused_after.push(name);
        }
        Some(name)
    }

    fn apply_secret_change(&mut self, step_name: &'static str, change: SecretChange) -> &'static str {
        for (key, value) in change.data {
            self.secret.data.insert(key.to_owned(), value.into_bytes());
        }
        for (key, value) in change.annotations {
            match value {
                Some(value) => self.secret.annotations.insert(key.to_owned(), value),
                None => self.secret.annotations.remove(key),
            };
        }
        step_name
    }

    fn set_ca_bundles(&mut self, pem: &str) {
        for webhook in &mut self.webhooks {
            webhook.ca_bundle = pem.into();
        }
        self.unchanged_for = Duration::ZERO;
    }

    fn sync_replica(&mut self) {
        self.replica.update_certificate_and_readiness(
            self.secret.valid_serving_certificate(DNS_NAME, self.now),
            &self.webhooks,
            self.now,
        );
    }

    fn is_trusted_by_all_api_servers(&self, pair: &CertifiedKey) -> bool {
        [&self.webhooks, &self.propagated]
            .iter()
            .all(|webhooks| WebhookTrust::for_certificate(pair, webhooks, self.now) == WebhookTrust::All)
    }

    fn answers(&self, path: &str) -> bool {
        AnsweredPaths::new(Some(&self.secret), &self.webhooks, self.now).find_route(path, Instant::now()).is_some()
    }

    fn paths(&self) -> Vec<String> {
        self.webhooks.iter().map(|webhook| webhook.path.clone()).collect()
    }

    fn set_paths(&mut self, path_of: impl Fn(Hook) -> &'static str) {
        for webhook in &mut self.webhooks {
            path_of(webhook.hook).clone_into(&mut webhook.path);
        }
        self.propagated.clone_from(&self.webhooks);
    }

    fn served_certificate(&self) -> CertifiedKey {
        self.replica.pair.clone().unwrap()
    }

    fn count_published_authorities(&self) -> usize {
        CaBundle::parse(&self.webhooks[0].ca_bundle, self.now).0.len()
    }

    fn request_renewal(&mut self, value: &str) {
        self.secret.annotations.insert(RENEW_ANNOTATION.to_owned(), value.to_owned());
    }
}

#[test]
fn the_first_start_issues_a_certificate_without_waiting() {
    let mut cluster = Cluster::empty();
    cluster.sync_replica();
    assert!(!cluster.replica.is_ready);
    assert_eq!(cluster.run_steps_until_idle(), ["add", "paths", "publish", "issue"]);
    assert!(cluster.replica.is_ready);
}

#[test]
fn renewals_over_ten_years_cause_no_rejected_request() {
    let mut cluster = Cluster::with_issued_certificate();
    let mut renewals = 0;
    for _ in 0..365 {
        cluster.advance_clock(10 * DAY);
        renewals += cluster.run_steps_until_idle().iter().filter(|step| **step == "issue").count();
        assert!(cluster.count_published_authorities() <= 2);
        assert!(
            WebhookTrust::for_certificate(&cluster.served_certificate(), &cluster.webhooks, cluster.now + 110 * DAY)
                == WebhookTrust::All
        );
    }
    assert_eq!((renewals, cluster.refused_after), (14, Vec::new()));
}

#[test]
fn a_replaced_authority_is_trusted_for_an_hour() {
    let mut cluster = Cluster::with_issued_certificate();
    let (old, old_path) = (cluster.served_certificate(), cluster.paths().remove(0));
    cluster.request_renewal("1");
    assert_eq!(cluster.run_steps_until_idle(), RENEWAL_STEPS);
    assert_eq!(cluster.secret.annotations[RENEWED_ANNOTATION], "1");
    cluster.advance_clock(CA_OVERLAP_SECONDS - 1);
    assert!(cluster.run_steps_until_idle().is_empty() && cluster.is_trusted_by_all_api_servers(&old));
    assert!(cluster.answers(&old_path) && !cluster.paths().contains(&old_path));
    cluster.advance_clock(1);
    assert_eq!(cluster.run_steps_until_idle(), ["drop", "publish"]);
    assert!(!cluster.is_trusted_by_all_api_servers(&old) && cluster.refused_after.is_empty());
    assert!(!cluster.answers(&old_path));
}

#[test]
fn a_renewal_requested_during_a_renewal_runs_afterwards() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.request_renewal("1");
    cluster.run_next_step();
    cluster.request_renewal("2");
    assert_eq!(cluster.run_steps_until_idle(), [&RENEWAL_STEPS[1..], &RENEWAL_STEPS[..]].concat());
    assert_eq!(cluster.secret.annotations[RENEWED_ANNOTATION], "2");
    cluster.secret.annotations.remove(RENEW_ANNOTATION);
    assert!(cluster.run_steps_until_idle().is_empty() && cluster.refused_after.is_empty());
}

#[test]
fn damage_to_the_secret_during_a_renewal_causes_no_rejected_request() {
    let foreign_secret = Cluster::with_issued_certificate().secret;
    let all_keys = [CA_CRT, CA_KEY, TLS_CRT, TLS_KEY];
    for steps in 0..=RENEWAL_STEPS.len() {
        for keys in all_keys.chunks(1).chain([&all_keys[2..], &all_keys[..]]) {
            for damage in ["removed", "garbage", "foreign"] {
                if damage == "foreign" && keys.len() == all_keys.len() {
                    continue; // A whole valid Secret is taken as it is.
                }
                let mut cluster = Cluster::with_issued_certificate();
                cluster.request_renewal("1");
                for _ in 0..steps {
                    cluster.run_next_step();
                }
                for key in keys {
                    match damage {
                        "removed" => cluster.secret.data.remove(*key),
                        "garbage" => cluster.secret.data.insert((*key).to_owned(), b"-----BEGIN \xff".to_vec()),
                        _ => cluster.secret.data.insert((*key).to_owned(), foreign_secret.data[*key].clone()),
                    };
                }
                cluster.run_steps_until_idle();
                let case = format!("{keys:?} {damage} after {steps} steps");
                assert_eq!(cluster.refused_after, [""; 0], "{case}");
                assert_eq!(
                    cluster.served_certificate().cert,
                    cluster.secret.valid_serving_certificate(DNS_NAME, cluster.now).unwrap().cert,
                    "{case}"
                );
            }
        }
    }
}

#[test]
fn a_wrong_bundle_is_replaced_and_the_certificate_stays() {
    let foreign = Cluster::with_issued_certificate().secret.ca_bundle(0).to_pem();
    for wrong in ["", "nonsense", &foreign] {
        let mut cluster = Cluster::with_issued_certificate();
        let served = cluster.served_certificate();
        cluster.set_ca_bundles(wrong);
        cluster.sync_replica();
        cluster.advance_clock(REPAIR_SECONDS - 1);
        cluster.sync_replica();
        assert!(cluster.replica.is_ready);
        cluster.advance_clock(1);
        cluster.sync_replica();
        assert!(!cluster.replica.is_ready);
        assert_eq!(cluster.run_steps_until_idle(), ["publish"]);
        assert!(
            cluster.replica.is_ready
                && cluster.served_certificate().cert == served.cert
                && cluster.count_published_authorities() == 1
        );
    }
}

#[test]
fn one_empty_ca_bundle_makes_only_new_replicas_unready() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.webhooks[1].ca_bundle.clear();
    cluster.sync_replica();
    assert!(cluster.replica.is_ready);
    cluster.replica = ReplicaCertificateState::default();
    cluster.sync_replica();
    assert!(!cluster.replica.is_ready);
}

#[test]
fn an_inherited_authority_is_trusted_until_the_first_renewal() {
    let inherited = rcgen::generate_simple_self_signed([DNS_NAME.to_owned()]).unwrap().cert.pem();
    let mut cluster = Cluster::empty();
    cluster.set_ca_bundles(&inherited);
    assert_eq!(cluster.run_steps_until_idle(), ["add", "paths", "publish", "wait", "issue"]);
    let public = CaBundle::parse(inherited.as_bytes(), cluster.now).0.remove(0);
    assert!(!cluster.answers(&token_path(Hook::Mutate, &public)));
    cluster.advance_clock(200 * DAY);
    assert!(cluster.run_steps_until_idle().is_empty());
    assert!(cluster.webhooks[0].ca_bundle.ends_with(inherited.as_bytes()));
    cluster.advance_clock(50 * DAY);
    assert_eq!(cluster.run_steps_until_idle(), RENEWAL_STEPS);
    cluster.advance_clock(CA_OVERLAP_SECONDS);
    cluster.run_steps_until_idle();
    assert_eq!(cluster.count_published_authorities(), 1);
}

#[test]
fn an_expired_authority_is_replaced_without_waiting() {
    let mut cluster = Cluster::with_issued_certificate();
    for seconds in [CA_LIFETIME_SECONDS, REPAIR_SECONDS] {
        cluster.advance_clock(seconds);
        cluster.sync_replica();
    }
    assert!(!cluster.replica.is_ready);
    assert_eq!(cluster.run_steps_until_idle(), ["add", "publish", "issue", "paths"]);
    assert!(cluster.replica.is_ready && cluster.count_published_authorities() == 1);
}

#[test]
fn without_webhook_configurations_a_replica_is_ready() {
    let mut cluster = Cluster::empty();
    cluster.webhooks.clear();
    assert_eq!(cluster.run_steps_until_idle(), ["add", "issue"]);
    assert!(cluster.replica.is_ready);
}

#[test]
fn a_changed_service_name_causes_a_new_certificate() {
    let Cluster { secret, webhooks, unchanged_for, now, .. } = Cluster::with_issued_certificate();
    let inputs = RenewalInputs { secret: &secret, webhooks: &webhooks, unchanged_for, dns_name: "b.system.svc", now };
    assert!(matches!(decide_next_renewal_step(&inputs), LeaderTask::IssueCertificate(_)));
}

#[test]
fn only_the_exact_paths_with_a_token_are_answered() {
    let cluster = Cluster::with_issued_certificate();
    let answered = AnsweredPaths::new(Some(&cluster.secret), &[], cluster.now);
    for (path, hook) in cluster.paths().iter().zip(HOOKS) {
        assert_eq!(answered.find_route(path, Instant::now()), Some(Route::Hook(hook)));
        for length in 0..path.len() {
            assert!(!cluster.answers(&path[..length]), "{length}");
            assert!(!cluster.answers(&format!("{}x{}", &path[..length], &path[length + 1..])), "{length}");
        }
        assert!(!cluster.answers(&format!("{path}/")) && !cluster.answers(&path.to_uppercase()));
    }
    assert!(!cluster.answers(&Cluster::with_issued_certificate().paths()[0]));
    assert!(!Cluster::empty().answers(""));
}

#[test]
fn calls_without_a_token_are_answered_until_shortly_after_the_leaders_write() {
    let (mut cluster, start) = (Cluster::with_issued_certificate(), Instant::now());
    let read = |cluster: &Cluster| AnsweredPaths::new(Some(&cluster.secret), &cluster.webhooks, cluster.now);
    assert_eq!(read(&cluster).find_route("/", start), None);
    cluster.set_paths(plain_path);
    assert_eq!(read(&cluster).find_route("/", start), Some(Route::EitherHook));
    cluster.set_paths(|_| "");
    let absent = read(&cluster);
    assert_eq!(absent.find_route("/", start), Some(Route::EitherHook));

    cluster.run_steps_until_idle();
    let written = read(&cluster).after(&absent, start);
    let later = read(&cluster).after(&written, start + Duration::from_secs(2));
    for path in ["/", "/mutate", "/validate"] {
        assert!(later.find_route(path, start + Duration::from_secs(2)).is_some(), "{path}");
        assert_eq!(later.find_route(path, start + Duration::from_secs(3)), None, "{path}");
    }
}

#[test]
fn a_new_registration_opens_no_path() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.set_paths(|_| "");
    for webhook in &mut cluster.webhooks {
        webhook.ca_bundle.clear();
    }
    assert!(!cluster.answers("/") && !cluster.answers("/mutate"));
}

#[test]
fn plain_paths_stay_through_a_renewal_and_are_answered_until_they_are_removed() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.set_paths(plain_path);
    cluster.request_renewal("1");
    assert_eq!(cluster.run_steps_until_idle(), RENEWAL_STEPS[..4]);
    assert!(cluster.paths() == ["/mutate", "/validate"] && cluster.refused_after.is_empty());
    cluster.set_paths(|_| "");
    cluster.sync_replica();
    assert!(cluster.replica.is_ready);
    assert_eq!(cluster.run_steps_until_idle(), ["paths"]);
    assert!(!cluster.answers("/mutate") && !cluster.answers("/validate"));
}

#[test]
fn a_url_is_never_changed() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.webhooks[0].has_service = false;
    let before = cluster.paths();
    cluster.request_renewal("1");
    cluster.run_steps_until_idle();
    assert!(cluster.paths()[0] == before[0] && cluster.paths()[1] != before[1]);
}

#[test]
fn a_leader_that_comes_late_publishes_the_paths_before_it_drops_the_old_token() {
    let mut cluster = Cluster::with_issued_certificate();
    cluster.request_renewal("1");
    while cluster.run_next_step() != Some("issue") {}
    cluster.advance_clock(DAY);
    assert_eq!(cluster.run_steps_until_idle(), ["paths", "wait", "drop", "publish"]);
    assert!(cluster.refused_after.is_empty());
}
