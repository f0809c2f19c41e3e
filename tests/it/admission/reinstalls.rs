//! Releases that are retried or installed again over their claims. The namespace is in memory, so that time can pass.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use plimsoll::engine::{Hook, Verdict};
use plimsoll::kubernetes::Snapshot;
use serde_json::{Value, json};

use crate::support::namespace::Namespace;
use crate::support::operators::edited;
use crate::support::random::Random;
use crate::support::releases::second_day;
use crate::support::settings::TestSettings;
use crate::support::statefulset::{in_namespace, read_memory};

const START: &str = "2030-01-01T00:00:00Z";

struct Release {
    workload: Value,
    claim: Value,
    now: Timestamp,
}

impl Release {
    fn read(fixture: &str) -> Self {
        let mut objects = second_day(fixture);
        let workload = in_namespace(objects.pop().unwrap(), "shop");
        let mut claim = objects.pop().unwrap();
        if let Some(template) = workload.pointer("/spec/volumeClaimTemplates/0") {
            claim = edited(template, "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data-cart-0}}");
        }
        claim["metadata"]["creationTimestamp"] = json!(START);
        Self { workload, claim: in_namespace(claim, "shop"), now: START.parse().unwrap() }
    }

    fn over_old_claim(fixture: &str) -> Self {
        let mut release = Self::read(fixture);
        release.bind_claim();
        release.now += SignedDuration::from_hours(24);
        release
    }

    fn bind_claim(&mut self) {
        self.claim["status"] = json!({"phase": "Bound"});
    }

    fn server(&mut self) -> &mut Value {
        &mut self.workload["spec"]["template"]["spec"]["containers"][0]
    }

    /// Returns the patched Pod template, and the validation's verdict with the warnings of both webhooks.
    fn install(&self) -> (Value, Verdict) {
        let mut namespace = Namespace::new(TestSettings::recommended());
        namespace.policies = namespace.policies.at(self.now);
        namespace.snapshot = Snapshot::complete(&[Arc::new(self.claim.clone())]);
        let mutation = namespace.decide(Hook::Mutate, &Namespace::request(&Arc::new(self.workload.clone()), None));
        let (stored, mut verdict) = namespace.apply(&self.workload, None);
        verdict.warnings.splice(..0, mutation.warnings);
        (stored["spec"]["template"].clone(), verdict)
    }
}

#[test]
fn random_waits_bindings_retries_and_reinstalls_admit_no_unbounded_server() {
    let mut random = Random::for_test(118);
    for fixture in ["reinstall", "retry", "static-volume"].repeat(8) {
        let mut release = Release::read(fixture);
        let mut is_sound = fixture == "reinstall";
        let mut steps = Vec::new();
        for _ in 0..8 {
            let step = ["wait", "wait", "bind", "bind", "repair", "run"][random.below(6)];
            steps.push(step);
            match step {
                "wait" => release.now += SignedDuration::from_mins([1, 11, 1440][random.below(3)]),
                "bind" => release.bind_claim(),
                "repair" => {
                    *release.server() = edited(release.server(), "{args: [], resources: {limits: {memory: 1Gi}}}");
                    is_sound = true;
                }
                _ if is_sound => {
                    release.claim["metadata"]["annotations"] = json!({"volume.kubernetes.io/selected-node": "node"});
                }
                _ => {}
            }
            let (pod, verdict) = release.install();
            assert_eq!(verdict.denial.is_none(), is_sound, "{fixture} after {steps:?}: {verdict:?}");
            assert!(!is_sound || read_memory(&pod)[2] == "481mb", "{fixture} after {steps:?}: {pod}");
        }
    }
}

#[test]
fn volume_that_the_binder_chose_lifts_no_refusal_whatever_its_name() {
    let mut release = Release::over_old_claim("static-volume");
    release.claim = edited(&release.claim, "spec: {volumeName: pvc-0b1c, selector: {matchLabels: {app: ledger}}}");
    release.claim["metadata"]["annotations"] = json!({"pv.kubernetes.io/bound-by-controller": "yes"});
    assert!(release.install().1.denial.is_some());
}

#[test]
fn maxmemory_over_old_data_comes_with_the_way_back() {
    let warnings = Release::over_old_claim("reinstall").install().1.warnings.concat();
    assert!(
        warnings.contains("holds over 481mb, it is full from the start until you raise its memory limit"),
        "{warnings}"
    );
}

#[test]
fn old_keys_are_evicted_only_with_consent() {
    for (fixture, is_recovery) in [("reinstall", true), ("retry", false)] {
        let mut release = Release::over_old_claim(fixture);
        release.server()["args"] = json!(["--maxmemory-policy", "volatile-lru"]);
        let (pod, verdict) = release.install();
        assert_eq!((read_memory(&pod)[2], verdict.denial.is_none()), ("-", is_recovery), "{verdict:?}");
        for consent in [json!({"plimsoll.dev/purpose": "cache"}), json!({"plimsoll.dev/adopt": "true"})] {
            release.workload["metadata"]["annotations"] = consent;
            let (pod, verdict) = release.install();
            assert!(read_memory(&pod)[2] != "-" && verdict.denial.is_none(), "{verdict:?}");
        }
    }
}

#[test]
fn unbounded_recovery_is_the_first_warning_even_beside_a_patch() {
    let mut release = Release::over_old_claim("reinstall");
    release.server()["resources"] = json!({});
    release.server()["livenessProbe"] = json!({"exec": {"command": ["redis-cli", "ping"]}});
    let Verdict { warnings, denial, .. } = release.install().1;
    assert_eq!(denial, None);
    assert!(warnings[0].contains("`plimsoll adopt sts/cart -n shop --live-secrets --apply --now`"), "{warnings:#?}");
    assert!(warnings[1].starts_with("Plimsoll changed"), "{warnings:#?}");
}
