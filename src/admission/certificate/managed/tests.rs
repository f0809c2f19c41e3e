//! The plan and a replica, run against objects in memory and a clock that the test moves.

use std::time::Duration;

use rustls::sign::CertifiedKey;

use super::follower::Serving;
use super::issue::{LIFETIME, SecretChange, add_authority, issue_certificate, trust_only};
use super::plan::{LeaderTask, OVERLAP, PROPAGATION, Situation, next_step};
use super::state::{CA_CRT, CA_KEY, RENEW, RENEWED, StoredSecret, TLS_CRT, TLS_KEY, Trust, Webhook};
use super::x509::Bundle;

const NAME: &str = "plimsoll.system.svc";
const DAY: i64 = 24 * 60 * 60;
const RENEWAL: [&str; 4] = ["add", "publish", "wait", "issue"];

struct Cluster {
    secret: StoredSecret,
    webhooks: Vec<Webhook>,
    /// The webhooks as the slowest API server knows them: a change reaches it only while the leader waits.
    propagated: Vec<Webhook>,
    unchanged_for: Duration,
    now: i64,
    replica: Serving,
    /// The steps after which an API server would have refused the replica's certificate.
    refused_after: Vec<&'static str>,
}

impl Cluster {
    fn empty() -> Self {
        let webhooks = ["mutate", "validate"].map(|name| Webhook { name: name.to_owned(), ca_bundle: Vec::new() });
        Self {
            secret: StoredSecret::default(),
            webhooks: webhooks.to_vec(),
            propagated: webhooks.to_vec(),
            unchanged_for: Duration::ZERO,
            now: 1_800_000_000,
            replica: Serving::default(),
            refused_after: Vec::new(),
        }
    }

    fn running() -> Self {
        let mut cluster = Self::empty();
        cluster.settle();
        cluster.pass(60);
        cluster.refused_after.clear();
        cluster
    }

    fn pass(&mut self, seconds: i64) {
        self.now += seconds;
        self.unchanged_for += Duration::from_secs(seconds.unsigned_abs());
        self.propagated.clone_from(&self.webhooks);
    }

    /// Takes steps until none is left, and names them.
    fn settle(&mut self) -> Vec<&'static str> {
        let mut steps = Vec::new();
        while let Some(step) = self.step() {
            steps.push(step);
            assert!(steps.len() < 20, "{steps:?}");
        }
        steps
    }

    fn step(&mut self) -> Option<&'static str> {
        self.follow();
        let (secret, unchanged_for, now) = (self.secret.clone(), self.unchanged_for, self.now);
        let situation = Situation { secret: &secret, webhooks: &self.webhooks, unchanged_for, dns_name: NAME, now };
        let name = match next_step(&situation) {
            LeaderTask::Rest => return None,
            LeaderTask::AddAuthority { kept, .. } => self.change("add", add_authority(&secret, &kept, now).unwrap()),
            LeaderTask::Issue(signer) => self.change("issue", issue_certificate(&secret, *signer, NAME, now).unwrap()),
            LeaderTask::DropOld(bundle) => self.change("drop", trust_only(&bundle)),
            LeaderTask::Publish(bundle) => {
                self.set_bundles(&bundle.to_pem());
                "publish"
            }
            LeaderTask::Wait => {
                self.pass(PROPAGATION.as_secs().try_into().unwrap());
                "wait"
            }
        };
        self.follow();
        if !self.replica.pair.as_ref().is_some_and(|pair| self.accepts(pair)) {
            self.refused_after.push(name);
        }
        Some(name)
    }

    fn change(&mut self, name: &'static str, change: SecretChange) -> &'static str {
        for (key, value) in change.data {
            self.secret.data.insert(key.to_owned(), value.into_bytes());
        }
        for (key, value) in change.annotations {
            match value {
                Some(value) => self.secret.annotations.insert(key.to_owned(), value),
                None => self.secret.annotations.remove(key),
            };
        }
        name
    }

    fn set_bundles(&mut self, pem: &str) {
        for webhook in &mut self.webhooks {
            webhook.ca_bundle = pem.into();
        }
        self.unchanged_for = Duration::ZERO;
    }

    fn follow(&mut self) {
        self.replica.update(self.secret.pair(NAME, self.now), &self.webhooks, self.now);
    }

    fn accepts(&self, pair: &CertifiedKey) -> bool {
        [&self.webhooks, &self.propagated].iter().all(|webhooks| Trust::of(pair, webhooks, self.now) == Trust::All)
    }

    fn served(&self) -> CertifiedKey {
        self.replica.pair.clone().unwrap()
    }

    fn authorities(&self) -> usize {
        Bundle::parse(&self.webhooks[0].ca_bundle, self.now).0.len()
    }

    fn request_renewal(&mut self, value: &str) {
        self.secret.annotations.insert(RENEW.to_owned(), value.to_owned());
    }
}

#[test]
fn a_first_start_waits_for_nothing() {
    let mut cluster = Cluster::empty();
    cluster.follow();
    assert!(!cluster.replica.is_ready);
    assert_eq!(cluster.settle(), ["add", "publish", "issue"]);
    assert!(cluster.replica.is_ready);
}

#[test]
fn ten_years_pass_without_a_refused_request() {
    let mut cluster = Cluster::running();
    let mut renewals = 0;
    for _ in 0..365 {
        cluster.pass(10 * DAY);
        renewals += cluster.settle().iter().filter(|step| **step == "issue").count();
        assert!(cluster.authorities() <= 2);
        assert!(Trust::of(&cluster.served(), &cluster.webhooks, cluster.now + 110 * DAY) == Trust::All);
    }
    assert_eq!((renewals, cluster.refused_after), (14, Vec::new()));
}

#[test]
fn a_replaced_authority_is_trusted_for_an_hour() {
    let mut cluster = Cluster::running();
    let old = cluster.served();
    cluster.request_renewal("1");
    assert_eq!(cluster.settle(), RENEWAL);
    assert_eq!(cluster.secret.annotations[RENEWED], "1");
    cluster.pass(OVERLAP - 1);
    assert!(cluster.settle().is_empty() && cluster.accepts(&old));
    cluster.pass(1);
    assert_eq!(cluster.settle(), ["drop", "publish"]);
    assert!(!cluster.accepts(&old) && cluster.refused_after.is_empty());
}

#[test]
fn a_request_during_a_renewal_causes_another() {
    let mut cluster = Cluster::running();
    cluster.request_renewal("1");
    cluster.step();
    cluster.request_renewal("2");
    assert_eq!(cluster.settle(), [&RENEWAL[1..], &RENEWAL[..]].concat());
    assert_eq!(cluster.secret.annotations[RENEWED], "2");
    cluster.secret.annotations.remove(RENEW);
    assert!(cluster.settle().is_empty() && cluster.refused_after.is_empty());
}

#[test]
fn damage_to_the_secret_at_any_step_of_a_renewal_refuses_no_request() {
    let stranger = Cluster::running().secret;
    let all = [CA_CRT, CA_KEY, TLS_CRT, TLS_KEY];
    for steps in 0..=RENEWAL.len() {
        for keys in all.chunks(1).chain([&all[2..], &all[..]]) {
            for damage in ["removed", "garbage", "foreign"] {
                if damage == "foreign" && keys.len() == all.len() {
                    continue; // A whole valid Secret is taken as it is.
                }
                let mut cluster = Cluster::running();
                cluster.request_renewal("1");
                for _ in 0..steps {
                    cluster.step();
                }
                for key in keys {
                    match damage {
                        "removed" => cluster.secret.data.remove(*key),
                        "garbage" => cluster.secret.data.insert((*key).to_owned(), b"-----BEGIN \xff".to_vec()),
                        _ => cluster.secret.data.insert((*key).to_owned(), stranger.data[*key].clone()),
                    };
                }
                cluster.settle();
                let case = format!("{keys:?} {damage} after {steps} steps");
                assert_eq!(cluster.refused_after, [""; 0], "{case}");
                assert_eq!(cluster.served().cert, cluster.secret.pair(NAME, cluster.now).unwrap().cert, "{case}");
            }
        }
    }
}

#[test]
fn a_wrong_bundle_is_replaced_and_the_certificate_stays() {
    let foreign = Cluster::running().secret.bundle(0).to_pem();
    for wrong in ["", "nonsense", &foreign] {
        let mut cluster = Cluster::running();
        let served = cluster.served();
        cluster.set_bundles(wrong);
        cluster.follow();
        assert!(!cluster.replica.is_ready);
        assert_eq!(cluster.settle(), ["publish"]);
        assert!(cluster.replica.is_ready && cluster.served().cert == served.cert && cluster.authorities() == 1);
    }
}

#[test]
fn one_webhook_without_trust_keeps_only_new_replicas_from_being_ready() {
    let mut cluster = Cluster::running();
    cluster.webhooks[1].ca_bundle.clear();
    cluster.follow();
    assert!(cluster.replica.is_ready);
    cluster.replica = Serving::default();
    cluster.follow();
    assert!(!cluster.replica.is_ready);
}

#[test]
fn an_inherited_authority_is_trusted_until_the_first_renewal() {
    let inherited = rcgen::generate_simple_self_signed([NAME.to_owned()]).unwrap().cert.pem();
    let mut cluster = Cluster::empty();
    cluster.set_bundles(&inherited);
    assert_eq!(cluster.settle(), RENEWAL);
    cluster.pass(200 * DAY);
    assert!(cluster.settle().is_empty());
    assert!(cluster.webhooks[0].ca_bundle.ends_with(inherited.as_bytes()));
    cluster.pass(50 * DAY);
    assert_eq!(cluster.settle(), RENEWAL);
    cluster.pass(OVERLAP);
    cluster.settle();
    assert_eq!(cluster.authorities(), 1);
}

#[test]
fn a_cluster_that_was_off_past_the_expiry_starts_anew() {
    let mut cluster = Cluster::running();
    cluster.pass(LIFETIME);
    cluster.follow();
    assert!(!cluster.replica.is_ready);
    assert_eq!(cluster.settle(), ["add", "publish", "issue"]);
    assert!(cluster.replica.is_ready && cluster.authorities() == 1);
}

#[test]
fn without_webhook_configurations_a_replica_is_ready() {
    let mut cluster = Cluster::empty();
    cluster.webhooks.clear();
    assert_eq!(cluster.settle(), ["add", "issue"]);
    assert!(cluster.replica.is_ready);
}

#[test]
fn another_service_name_gets_another_certificate() {
    let Cluster { secret, webhooks, unchanged_for, now, .. } = Cluster::running();
    let situation = Situation { secret: &secret, webhooks: &webhooks, unchanged_for, dns_name: "b.system.svc", now };
    assert!(matches!(next_step(&situation), LeaderTask::Issue(_)));
}
