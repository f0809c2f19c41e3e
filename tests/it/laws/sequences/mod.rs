//! Seeded sequences of operations on each of our releases. After every step: the Pod template has changed only if the user's
//! did, a maxmemory is lost only by going back to a revision without one, the user's own wins, a rollback has what its
//! revision ran with, and a workload that ran without Plimsoll keeps its requests. `harmless` adds that Plimsoll causes no
//! outage. All of it holds whether the fixes are written into the workload or into its Pods, and while that changes.

mod harmless;
mod subject;

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::patch::{MARK_ANNOTATION, Mark};
use plimsoll::policy::{Mode, Policies};
use serde_json::{Value, json};

use self::harmless::{Remains, apply_pod_twice, with_mark_of};
use self::subject::{CONTAINERS, Subject, Template, read_maxmemory, read_request};
use crate::support::left_out::is_test_all;
use crate::support::namespace::Namespace;
use crate::support::plans::{as_run, with_plan_of, writing_to};
use crate::support::policy::RULES_IN_CLUSTER_TESTS;
use crate::support::random::Random;
use crate::support::releases::own_releases;
use crate::support::settings::TestSettings;

/// Sequences for each workload; the first starts without Plimsoll.
const SEEDS: u64 = 4;
/// The first of them, which the slow suite walks.
const QUICK_SEEDS: u64 = 2;
const STEPS: usize = 16;
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[derive(Debug, Clone, Copy)]
enum Step {
    SameApply,
    Restart,
    /// Multiplies the limits of the release.
    Limit(u64),
    /// Sets the user's own maxmemory to this percentage of the limit, in the ConfigMap or else in the Pod template.
    SetOwn {
        percent: u64,
        in_config_map: bool,
    },
    RemoveOwn,
    /// Writes the maxmemory that Plimsoll set into the manifest.
    TakeOver,
    /// Adds the annotation that lets a rollout fix a running server.
    Adopt,
    CreateAgain(Remains),
    /// Applies the manifests of an earlier revision, as `helm rollback` does.
    Rollback(usize),
    /// Sends the stored template of an earlier revision, as `kubectl rollout undo` does.
    Undo(usize),
    Mode(Mode),
}

/// How a step reaches the API server.
#[derive(Debug, Clone, Copy)]
struct Route {
    /// Whether the request lacks the mark, as with `kubectl replace`.
    replaces: bool,
    /// Whether the mutating webhook is skipped at the first try.
    skips_mutation: bool,
}

impl Random {
    fn step(&mut self) -> (Step, Route) {
        let own = Step::SetOwn { percent: self.pick(&[40, 70, 80]), in_config_map: self.pick(&[true, false]) };
        let (limit, earlier) = (Step::Limit(self.pick(&[1, 2, 4])), self.pick(&[0, 1, 2, 3, 4, 5]));
        let mode = Step::Mode(self.pick(&[Mode::Enforce, Mode::Enforce, Mode::Warn, Mode::Observe]));
        let (rollback, undo) = (Step::Rollback(earlier), Step::Undo(earlier));
        let again = Step::CreateAgain(Remains {
            has_old_claim: self.pick(&[true, true, false]),
            has_terminating_pod: self.pick(&[true, true, false]),
        });
        let changes = [Step::SameApply, Step::Restart, limit, limit, own, Step::RemoveOwn, Step::TakeOver, Step::Adopt];
        let step = self.pick(&[changes.as_slice(), &[rollback, undo, undo, mode, again]].concat());
        (step, Route { replaces: self.pick(&[true, false]), skips_mutation: self.pick(&[true, false, false]) })
    }
}

/// A revision as it ran.
#[derive(Clone)]
struct Revision {
    template: Template,
    /// The user's maxmemory in the ConfigMap, in MiB.
    configured: Option<u64>,
    stored: Arc<Value>,
    maxmemory: Option<u64>,
    /// Whether Plimsoll saw the rollout that replaced it, and still has its record.
    is_recorded: bool,
    /// Whether Plimsoll saw its own rollout, and so its ConfigMap of that time.
    is_seen: bool,
}

/// A profile with one value of `writeTo`.
struct Way {
    policies: Policies,
    write_to: &'static str,
}

/// One workload on its way through a sequence.
struct Walk<'a> {
    subject: &'a Subject,
    namespace: Namespace,
    enforced: Policies,
    write_to: &'static str,
    mode: Mode,
    ran_without_us: bool,
    is_adopted: bool,
    running: Revision,
    earlier: Vec<Revision>,
    /// The templates that have run without a maxmemory.
    unbounded: Vec<Template>,
    /// The user's maxmemory in the stored ConfigMap, in MiB.
    configured: Option<u64>,
    /// Whether the ConfigMap ever had one.
    was_configured: bool,
}

impl<'a> Walk<'a> {
    fn start(subject: &'a Subject, settings: TestSettings, objects: &[Value], ran_without_us: bool, way: &Way) -> Self {
        let mut namespace = surround(settings, objects);
        namespace.policies = way.policies.clone();
        let template = Template::default();
        let manifest = subject.render(template);
        let stored = if ran_without_us { Arc::new(manifest) } else { namespace.apply(&manifest, None).0 };
        let maxmemory = read_maxmemory(&namespace, &stored, &subject.server);
        let running =
            Revision { template, configured: None, stored, maxmemory, is_recorded: true, is_seen: !ran_without_us };
        let (enforced, mode) = (namespace.policies.clone(), Mode::Enforce);
        Self {
            subject,
            namespace,
            enforced,
            write_to: way.write_to,
            mode,
            ran_without_us,
            is_adopted: false,
            running,
            earlier: Vec::new(),
            unbounded: Vec::new(),
            configured: None,
            was_configured: false,
        }
    }

    fn change_way(&mut self, way: &Way) {
        (self.enforced, self.write_to) = (way.policies.clone(), way.write_to);
        self.namespace.policies = self.enforced.clone().capped(self.mode);
    }

    fn take(&mut self, step: Step, route: Route) -> Result<(), String> {
        if let Step::CreateAgain(remains) = step {
            return self.create_again(remains);
        }
        let target = match step {
            Step::Rollback(index) | Step::Undo(index) => self.earlier.get(index % self.earlier.len().max(1)).cloned(),
            _ => None,
        };
        let template = self.edit(step, target.as_ref());
        self.was_configured |= self.configured.is_some();
        if let Some(config_map) = self.subject.render_config_map(self.configured) {
            self.namespace.snapshot.insert_object(Arc::new(config_map));
        }
        let mut object = self.subject.render(template);
        if self.is_adopted {
            object["metadata"]["annotations"]["plimsoll.dev/adopt"] = json!("true");
        }
        object["metadata"]["annotations"][LAST_APPLIED] = json!(object.to_string());
        let undone = target.as_ref().filter(|_| matches!(step, Step::Undo(_)));
        if let Some(undone) = undone {
            object["spec"]["template"] = undone.stored["spec"]["template"].clone();
            object["metadata"]["annotations"][LAST_APPLIED] = json!("{}");
        }
        if undone.is_some() {
            object = with_mark_of(&object, &self.running.stored);
        } else if !route.replaces {
            object = with_plan_of(&with_mark_of(&object, &self.running.stored), &self.running.stored);
        }
        // Only `enforce` refuses anything, so only there a skipped mutation can be made up for.
        let Some((stored, is_mutated)) = self.send(&object, route.skips_mutation && self.mode == Mode::Enforce)? else {
            return Ok(());
        };
        if !is_mutated && stored["metadata"]["annotations"][MARK_ANNOTATION].is_null() {
            // The record of revisions is part of the mark. Its loss alone is no reason to refuse an update.
            for earlier in &mut self.earlier {
                earlier.is_recorded = false;
            }
        }
        if is_mutated && undone.is_none() {
            self.check_way(&object, &stored)?;
            self.apply_again(&object, &stored)?;
        }
        if matches!(step, Step::TakeOver) && stored["spec"]["template"] == self.running.stored["spec"]["template"] {
            self.running.template = template;
        }
        if template == self.running.template {
            let is_same = stored["spec"]["template"] == self.running.stored["spec"]["template"];
            self.running.stored = stored;
            return if is_same { Ok(()) } else { Err("the Pod template changed, and the user's did not".to_owned()) };
        }
        let maxmemory = read_maxmemory(&self.namespace, &stored, &self.subject.server);
        let new = Revision {
            template,
            configured: self.configured,
            stored,
            maxmemory,
            is_recorded: true,
            is_seen: is_mutated,
        };
        self.check_bound(&new)?;
        self.check_rollout(&new, target.as_ref().filter(|_| is_mutated))?;
        self.replace_running(new, is_mutated);
        Ok(())
    }

    fn replace_running(&mut self, new: Revision, is_mutated: bool) {
        let template = new.template;
        let replaced = std::mem::replace(&mut self.running, new);
        if replaced.maxmemory.is_none() {
            self.unbounded.push(replaced.template);
        }
        self.earlier.retain(|earlier| earlier.template != template);
        // If the user writes the value that Plimsoll had kept, nothing rolls out, and so no revision is recorded.
        let is_rollout = replaced.stored["spec"]["template"] != self.running.stored["spec"]["template"];
        self.earlier.push(Revision { is_recorded: is_mutated && is_rollout, ..replaced });
        self.earlier.drain(..self.earlier.len().saturating_sub(5));
    }

    /// Makes the user's change, and returns the template to send.
    fn edit(&mut self, step: Step, target: Option<&Revision>) -> Template {
        let mut template = self.running.template;
        let limit_mib = self.subject.limit_mib * template.factor.max(1);
        match (step, target) {
            (Step::Restart, _) => template.restarts += 1,
            (Step::Limit(factor), _) => template.factor = if factor == 1 { 0 } else { factor },
            (Step::SetOwn { percent, in_config_map }, _) => {
                let own = Some(limit_mib * percent / 100);
                if self.subject.file.is_some() && (in_config_map || !self.subject.takes_words()) {
                    (self.configured, template.checksum) = (own, own);
                } else if self.subject.takes_words() {
                    template.own = own;
                }
            }
            (Step::RemoveOwn, _) => (self.configured, template.checksum, template.own) = (None, None, None),
            (Step::TakeOver, _) if self.subject.takes_words() && template.own.is_none() => {
                let owned = plimsoll::patch::ownership::still_owned(&as_run(&self.namespace, &self.running.stored));
                template.own = owned.entries.values().find_map(|entry| Some(entry.maxmemory_bytes()? >> 20));
            }
            (Step::Adopt, _) => self.is_adopted = true,
            (Step::Rollback(_), Some(target)) => {
                (template, self.configured) = (target.template, target.template.checksum);
            }
            (Step::Undo(_), Some(target)) => template = target.template,
            (Step::Mode(mode), _) => (self.mode, self.namespace.policies) = (mode, self.enforced.clone().capped(mode)),
            (Step::SameApply | Step::TakeOver | Step::CreateAgain(_) | Step::Rollback(_) | Step::Undo(_), _) => {}
        }
        template
    }

    /// The object that is stored, and whether it was mutated; `None` if the policy denies it.
    fn send(&mut self, object: &Value, skips_mutation: bool) -> Result<Option<(Arc<Value>, bool)>, String> {
        let old = Arc::clone(&self.running.stored);
        if skips_mutation {
            let object = Arc::new(object.clone());
            if self.namespace.decide(Hook::Validate, &Namespace::request(&object, Some(&old))).denial.is_none() {
                return Ok(Some((object, false)));
            }
        }
        match self.namespace.apply(object, Some(&old)) {
            (_, verdict) if verdict.denial.as_ref().is_some_and(|denial| denial.contains("try again")) => {
                Err("an update that was mutated is refused with `try again`".to_owned())
            }
            (stored, verdict) => match verdict.denial {
                Some(denial) => self.check_refusal(object, &denial).map(|()| None),
                None => Ok(Some((stored, true))),
            },
        }
    }

    fn check_bound(&self, new: &Revision) -> Result<(), String> {
        if new.template.own.is_some_and(|own| new.maxmemory != Some(own << 20)) {
            return Err(format!("the user's maxmemory became {:?}", new.maxmemory));
        }
        // Under `existing: keep`, the user's own maxmemory is not replaced if Plimsoll never gave one.
        let was_given = Mark::of(&self.running.stored).entries.keys().any(|key| key.path == "maxmemory");
        let pods = |template: Template| Template { restarts: 0, checksum: None, ..template };
        let goes_back = self.unbounded.iter().any(|earlier| pods(*earlier) == pods(new.template));
        if was_given && self.running.maxmemory.is_some() && new.maxmemory.is_none() && !goes_back {
            return Err("the server lost its maxmemory".to_owned());
        }
        Ok(())
    }

    fn check_rollout(&self, new: &Revision, target: Option<&Revision>) -> Result<(), String> {
        let request = |object: &Value| read_request(&as_run(&self.namespace, object), &self.subject.server);
        if self.ran_without_us && !self.is_adopted {
            let is_kept = request(&new.stored) == request(&self.subject.manifest);
            return if is_kept { Ok(()) } else { Err("a request was raised that nobody asked for".to_owned()) };
        }
        // After `kubectl rollout undo` a template may have run with another revision's ConfigMap.
        let is_whole = |revision: &Revision| revision.configured == revision.template.checksum;
        let Some(target) = target.filter(|target| target.is_recorded && is_whole(target) && is_whole(new)) else {
            return Ok(());
        };
        // Nothing tells whether a revision that Plimsoll did not see had the maxmemory of later ones in its ConfigMap.
        if !target.is_seen && self.was_configured {
            return Ok(());
        }
        let [then, now] = [target, new].map(|revision| (revision.maxmemory, request(&revision.stored)));
        // No rollout is stuck here, so the present request stays as far as the limit allows.
        let keeps_request = then.0 == now.0 && (then.1..=request(&self.running.stored)).contains(&now.1);
        if then == now || keeps_request {
            Ok(())
        } else {
            Err(format!("the revision ran with {then:?}, and gets {now:?}"))
        }
    }
}

/// A namespace with the objects of a release that are no workloads.
fn surround(settings: TestSettings, objects: &[Value]) -> Namespace {
    let mut namespace = Namespace::new(settings);
    for object in objects.iter().filter(|object| object.pointer(CONTAINERS).is_none()) {
        namespace.snapshot.insert_object(Arc::new(object.clone()));
    }
    namespace
}

/// Walks the sequences under a profile, and fails with every one that breaks the law. The values of `writeTo` take turns.
fn walk_all(settings: TestSettings, places: &[&'static str], mut random: Random) {
    let ways: Vec<Way> =
        places.iter().map(|place| Way { policies: writing_to(settings, place), write_to: place }).collect();
    let (mut broken, mut deliveries) = (Vec::new(), Vec::new());
    for release in own_releases() {
        let objects = release.objects();
        for manifest in &objects {
            let Some(subject) = Subject::of(&mut surround(settings, &objects), &objects, manifest) else { continue };
            deliveries.push(subject.via.clone());
            if let Err(why) = apply_pod_twice(&subject, &mut surround(settings, &objects)) {
                broken.push(format!("{}, {}: {why}", release.name, subject.via));
            }
            for seed in 0..SEEDS {
                let steps: Vec<(Step, Route)> = (0..STEPS).map(|_| random.step()).collect();
                if seed >= QUICK_SEEDS && !is_test_all() {
                    continue;
                }
                let mut walk = Walk::start(&subject, settings, &objects, seed == 0, &ways[0]);
                for (index, (step, route)) in steps.iter().enumerate() {
                    walk.change_way(&ways[index / 3 % ways.len()]);
                    let taken = walk.take(*step, *route);
                    if let Err(why) = taken.and_then(|()| walk.check_way_back(settings.profile != "baseline")) {
                        broken.push(format!("{}, {}: {why}, after {:?}", release.name, subject.via, &steps[..=index]));
                        break;
                    }
                }
            }
        }
    }
    assert!(broken.is_empty(), "{} sequences:\n{}", broken.len(), broken.join("\n"));
    for delivery in ["args", "overlay:"] {
        assert!(deliveries.iter().any(|via| via.starts_with(delivery)), "{delivery} is not among {deliveries:?}");
    }
}

#[test]
fn random_updates_add_no_restart_and_keep_maxmemory_under_baseline() {
    walk_all(TestSettings::profile("baseline"), &["workload"], Random::for_test(0));
}

#[test]
fn random_updates_add_no_restart_and_keep_maxmemory_under_production() {
    // The whole profile would refuse to create most of the releases.
    walk_all(
        TestSettings::profile("production").with_only(&RULES_IN_CLUSTER_TESTS),
        &["workload"],
        Random::for_test(1),
    );
}

#[test]
fn random_updates_add_no_restart_and_keep_maxmemory() {
    walk_all(TestSettings::recommended(), &["workload"], Random::for_test(1));
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn random_updates_add_no_restart_and_keep_maxmemory_with_plans_under_baseline() {
    walk_all(TestSettings::profile("baseline"), &["pods"], Random::for_test(0));
}

#[test]
fn random_updates_add_no_restart_and_keep_maxmemory_while_write_to_changes() {
    walk_all(TestSettings::recommended(), &["pods", "workload"], Random::for_test(1));
}

#[test]
#[ignore = "long: `make test-all` runs it"]
fn random_updates_add_no_restart_and_keep_maxmemory_with_plans() {
    walk_all(TestSettings::recommended(), &["pods"], Random::for_test(1));
}
