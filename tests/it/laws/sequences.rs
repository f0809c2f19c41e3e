//! Seeded sequences of operations on each of our releases. After every step: the Pod template has changed only if the user's
//! did, a maxmemory that was given is not lost, a rollback has what its revision ran with, and a workload that ran without
//! Plimsoll keeps its requests.

use std::sync::Arc;

use plimsoll::engine::Hook;
use plimsoll::kubernetes::{ObjectRef, Place, Quantity};
use plimsoll::patch::{MARK_ANNOTATION, Mark};
use plimsoll::policy::{Mode, Policies};
use plimsoll::workload::Workload;
use serde_json::{Value, json};

use crate::support::left_out::is_test_all;
use crate::support::namespace::Namespace;
use crate::support::releases::own_releases;

/// Sequences for each workload; the first starts without Plimsoll.
const SEEDS: u64 = 4;
/// The first of them, which `make test` walks.
const QUICK_SEEDS: u64 = 2;
const STEPS: usize = 16;
const CONTAINERS: &str = "/spec/template/spec/containers";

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

/// A linear congruential generator.
struct Random(u64);

impl Random {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[usize::try_from(self.0 >> 33).unwrap() % choices.len()]
    }

    fn step(&mut self) -> (Step, Route) {
        let own = Step::SetOwn { percent: self.pick(&[40, 70, 80]), in_config_map: self.pick(&[true, false]) };
        let (limit, earlier) = (Step::Limit(self.pick(&[1, 2, 4])), self.pick(&[0, 1, 2, 3, 4, 5]));
        let mode = Step::Mode(self.pick(&[Mode::Enforce, Mode::Enforce, Mode::Warn, Mode::Observe]));
        let (rollback, undo) = (Step::Rollback(earlier), Step::Undo(earlier));
        let step =
            self.pick(&[Step::SameApply, Step::Restart, limit, limit, own, Step::RemoveOwn, rollback, undo, mode]);
        (step, Route { replaces: self.pick(&[true, false]), skips_mutation: self.pick(&[true, false, false]) })
    }
}

/// The user's changes to the Pod template of a release.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
struct Template {
    /// The factor of the limits; 0 counts as 1.
    factor: u64,
    restarts: u64,
    /// The user's maxmemory in MiB, in the arguments or a variable.
    own: Option<u64>,
    /// The maxmemory in the ConfigMap, as a chart's checksum annotation reflects it.
    checksum: Option<u64>,
}

/// A workload of a release, and where its user writes a maxmemory.
struct Subject {
    manifest: Value,
    server: String,
    limit_mib: u64,
    /// The delivery that Plimsoll chooses for it.
    via: String,
    /// The ConfigMap that the server reads last, and the place in it.
    file: Option<(Value, Place)>,
}

impl Subject {
    /// `None` for a workload that gets no maxmemory when it is created.
    fn of(namespace: &mut Namespace, objects: &[Value], manifest: &Value) -> Option<Self> {
        manifest.pointer(CONTAINERS)?;
        let (stored, verdict) = namespace.apply(manifest, None);
        let mut entries = Mark::of(&stored).entries.into_iter();
        let (key, entry) = entries.find(|(key, _)| key.path == "maxmemory").filter(|_| verdict.denial.is_none())?;
        let workload = Workload::read(manifest, &namespace.snapshot)?;
        let server = workload.servers().find(|server| server.name == key.container)?;
        let file = server.config.as_ref()?.files.last().and_then(|place| {
            let config_map = objects.iter().find(|object| ObjectRef::of(object) == place.object)?;
            Some((config_map.clone(), place.clone())).filter(|_| place.object.kind == "ConfigMap")
        });
        let limit_mib = entry.limit_bytes()? >> 20;
        Some(Self { manifest: manifest.clone(), server: key.container, limit_mib, via: entry.via?, file })
    }

    fn render(&self, template: Template) -> Value {
        let mut object = self.manifest.clone();
        let annotations = &mut object["spec"]["template"]["metadata"]["annotations"];
        annotations["restarts"] = json!(template.restarts.to_string());
        annotations["checksum"] = json!(format!("{:?}", template.checksum));
        let containers = object.pointer_mut(CONTAINERS).unwrap().as_array_mut().unwrap();
        let server = containers.iter_mut().find(|container| container["name"] == *self.server).unwrap();
        if template.factor > 1 {
            server["resources"]["limits"]["memory"] = json!(format!("{}Mi", self.limit_mib * template.factor));
        }
        match (template.own, self.via.strip_prefix("env:")) {
            (Some(own), Some(name)) => append_to_variable(server, name, &format!("--maxmemory {own}mb")),
            (Some(own), None) => list(&mut server["args"]).extend([json!("--maxmemory"), json!(format!("{own}mb"))]),
            (None, _) => {}
        }
        object
    }

    fn render_config_map(&self, own: Option<u64>) -> Option<Value> {
        let (mut config_map, place) = self.file.clone()?;
        if let Some(own) = own {
            let text = config_map.pointer_mut(place.at.as_str())?;
            *text = json!(format!("{}\nmaxmemory {own}mb\n", text.as_str()?));
        }
        Some(config_map)
    }

    fn takes_words(&self) -> bool {
        self.via == "args" || self.via.starts_with("env:")
    }
}

fn list(value: &mut Value) -> &mut Vec<Value> {
    if value.is_null() {
        *value = json!([]);
    }
    value.as_array_mut().unwrap()
}

fn append_to_variable(container: &mut Value, name: &str, words: &str) {
    let variables = list(&mut container["env"]);
    match variables.iter_mut().find(|variable| variable["name"] == name) {
        Some(variable) => variable["value"] = json!(format!("{} {words}", variable["value"].as_str().unwrap())),
        None => variables.push(json!({"name": name, "value": words})),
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
    /// Whether Plimsoll saw the rollout that replaced it.
    is_recorded: bool,
}

/// One workload on its way through a sequence.
struct Walk<'a> {
    subject: &'a Subject,
    namespace: Namespace,
    enforced: Policies,
    mode: Mode,
    ran_without_us: bool,
    running: Revision,
    earlier: Vec<Revision>,
    /// The user's maxmemory in the stored ConfigMap, in MiB.
    configured: Option<u64>,
}

impl<'a> Walk<'a> {
    fn start(subject: &'a Subject, mut namespace: Namespace, ran_without_us: bool) -> Self {
        let template = Template::default();
        let manifest = subject.render(template);
        let stored = if ran_without_us { Arc::new(manifest) } else { namespace.apply(&manifest, None).0 };
        let maxmemory = read_maxmemory(&namespace, &stored, &subject.server);
        let running = Revision { template, configured: None, stored, maxmemory, is_recorded: true };
        let (enforced, mode) = (namespace.policies.clone(), Mode::Enforce);
        Self { subject, namespace, enforced, mode, ran_without_us, running, earlier: Vec::new(), configured: None }
    }

    fn take(&mut self, step: Step, route: Route) -> Result<(), String> {
        let target = match step {
            Step::Rollback(index) | Step::Undo(index) => self.earlier.get(index % self.earlier.len().max(1)).cloned(),
            _ => None,
        };
        let template = self.edit(step, target.as_ref());
        if let Some(config_map) = self.subject.render_config_map(self.configured) {
            self.namespace.snapshot.insert_object(Arc::new(config_map));
        }
        let mut object = self.subject.render(template);
        let undone = target.as_ref().filter(|_| matches!(step, Step::Undo(_)));
        if let Some(undone) = undone {
            object["spec"]["template"] = undone.stored["spec"]["template"].clone();
        }
        let mark = &self.running.stored["metadata"]["annotations"][MARK_ANNOTATION];
        if !mark.is_null() && (undone.is_some() || !route.replaces) {
            object["metadata"]["annotations"][MARK_ANNOTATION] = mark.clone();
        }
        // Only `enforce` refuses anything, so only there a skipped mutation can be made up for.
        let Some((stored, is_mutated)) = self.send(&object, route.skips_mutation && self.mode == Mode::Enforce)? else {
            return Ok(());
        };
        if template == self.running.template {
            let is_same = stored["spec"]["template"] == self.running.stored["spec"]["template"];
            self.running.stored = stored;
            return if is_same { Ok(()) } else { Err("the Pod template changed, and the user's did not".to_owned()) };
        }
        let maxmemory = read_maxmemory(&self.namespace, &stored, &self.subject.server);
        let new = Revision { template, configured: self.configured, stored, maxmemory, is_recorded: true };
        self.check_rollout(&new, target.as_ref().filter(|_| is_mutated))?;
        let replaced = std::mem::replace(&mut self.running, new);
        self.earlier.retain(|earlier| earlier.template != template);
        self.earlier.push(Revision { is_recorded: is_mutated, ..replaced });
        self.earlier.drain(..self.earlier.len().saturating_sub(5));
        Ok(())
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
            (Step::Rollback(_), Some(target)) => {
                (template, self.configured) = (target.template, target.template.checksum);
            }
            (Step::Undo(_), Some(target)) => template = target.template,
            (Step::Mode(mode), _) => (self.mode, self.namespace.policies) = (mode, self.enforced.clone().capped(mode)),
            (Step::SameApply | Step::Rollback(_) | Step::Undo(_), _) => {}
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
            (stored, verdict) => Ok(verdict.denial.is_none().then_some((stored, true))),
        }
    }

    fn check_rollout(&self, new: &Revision, target: Option<&Revision>) -> Result<(), String> {
        let request = |object: &Value| read_request(object, &self.subject.server);
        if self.ran_without_us {
            let is_kept = request(&new.stored) == request(&self.subject.manifest);
            return if is_kept { Ok(()) } else { Err("a request was raised that nobody asked for".to_owned()) };
        }
        if new.maxmemory.is_none() {
            return Err("the server lost its maxmemory".to_owned());
        }
        // After `kubectl rollout undo` a template may have run with another revision's ConfigMap.
        let is_whole = |revision: &Revision| revision.configured == revision.template.checksum;
        let Some(target) = target.filter(|target| target.is_recorded && is_whole(target) && is_whole(new)) else {
            return Ok(());
        };
        let [then, now] = [target, new].map(|revision| (revision.maxmemory, request(&revision.stored)));
        if then == now { Ok(()) } else { Err(format!("the revision ran with {then:?}, and gets {now:?}")) }
    }
}

fn read_maxmemory(namespace: &Namespace, object: &Value, server: &str) -> Option<u64> {
    let workload = Workload::read(object, &namespace.snapshot)?;
    let config = workload.servers().find(|found| found.name == server)?.config.as_ref()?;
    config.maxmemory.value().map(|setting| setting.value).filter(|bytes| *bytes > 0)
}

fn read_request(object: &Value, server: &str) -> Option<u64> {
    let container = object.pointer(CONTAINERS)?.as_array()?.iter().find(|container| container["name"] == server)?;
    Quantity::parse(container["resources"]["requests"]["memory"].as_str()?).ok()?.bytes()
}

/// A namespace with the objects of a release that are no workloads.
fn surround(profile: &str, objects: &[Value]) -> Namespace {
    let mut namespace = Namespace::with_all_rules(profile);
    for object in objects.iter().filter(|object| object.pointer(CONTAINERS).is_none()) {
        namespace.snapshot.insert_object(Arc::new(object.clone()));
    }
    namespace
}

/// Walks the sequences under a profile, and fails with every one that breaks the law.
fn walk_all(profile: &str, mut random: Random) {
    let (mut broken, mut deliveries) = (Vec::new(), Vec::new());
    for release in own_releases() {
        let objects = release.objects();
        for manifest in &objects {
            let Some(subject) = Subject::of(&mut surround(profile, &objects), &objects, manifest) else { continue };
            deliveries.push(subject.via.clone());
            for seed in 0..SEEDS {
                let steps: Vec<(Step, Route)> = (0..STEPS).map(|_| random.step()).collect();
                if seed >= QUICK_SEEDS && !is_test_all() {
                    continue;
                }
                let mut walk = Walk::start(&subject, surround(profile, &objects), seed == 0);
                for (index, (step, route)) in steps.iter().enumerate() {
                    if let Err(why) = walk.take(*step, *route) {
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

/// The seed of a test; `PLIMSOLL_SEED` gives other sequences.
fn seed(test: u64) -> Random {
    Random(std::env::var("PLIMSOLL_SEED").map_or(0, |seed| seed.parse::<u64>().unwrap()).wrapping_mul(2) ^ test)
}

#[test]
fn no_sequence_restarts_a_redis_or_loses_its_bound_under_baseline() {
    walk_all("baseline", seed(0));
}

#[test]
fn no_sequence_restarts_a_redis_or_loses_its_bound_under_production() {
    walk_all("production", seed(1));
}
