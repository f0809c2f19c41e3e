//! Verifies an edit of a chart's or an overlay's source files by comparing three renderings: the original, the original
//! with the fixes applied in memory (`intended`), and the rendering after the edit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::finding_id::FindingId;
use super::plan::Applied;
use super::plumbing::{is_frame_of_appended_text, unmount};
use super::words::means_the_same;
use crate::engine::FixTrust;
use crate::kubernetes::{
    ObjectRef, Pointer, Quantity, list_differing_fields, list_refused_changes, scalar_to_string,
    strip_kustomize_hash_suffix,
};
use crate::manifests::ManifestSet;
use crate::policy::{Policies, ShownAdvice};
use crate::purpose::PURPOSE;
use crate::rules::{Edit, RuleId, Severity};

/// The minimum number of hex digits for an annotation's value to count as a checksum.
const MIN_DIGEST: usize = 8;

/// The eviction policy of a server that sets none.
const DEFAULT_POLICY: &str = "noeviction";
const POLICY: &str = "maxmemory-policy";

/// A snapshot of the objects that a chart or overlay renders, with their findings.
#[derive(Clone)]
pub(super) struct Rendering {
    objects: BTreeMap<ObjectRef, Arc<Value>>,
    findings: BTreeSet<FindingId>,
    /// The findings of medium or high severity.
    serious: BTreeSet<FindingId>,
    /// The maxmemory in bytes of each server, by workload and container name; `None` if it is unset or unknown.
    maxmemory: BTreeMap<(ObjectRef, String), Option<u64>>,
}

impl Rendering {
    pub(super) fn of(set: &ManifestSet, policies: &Policies) -> Self {
        let objects = set.list_objects().map(|(name, object)| (name.clone(), Arc::clone(object))).collect();
        let (mut findings, mut maxmemory) = (BTreeSet::new(), BTreeMap::new());
        let mut serious = BTreeSet::new();
        let policies = &policies.with_shown_advice(ShownAdvice::None);
        for workload in set.workloads_under(Some(policies)) {
            for judged in workload.judge(policies) {
                findings.insert(FindingId::of(&judged.finding));
                serious.extend((judged.finding.severity >= Severity::Medium).then(|| FindingId::of(&judged.finding)));
            }
            findings.extend(
                workload.find_fixable(policies, FixTrust::Unsafe).iter().map(|fixable| FindingId::of(&fixable.finding)),
            );
            for server in workload.workload.servers() {
                let bytes = server.config.as_ref().and_then(|config| Some(config.maxmemory.value()?.value));
                maxmemory.insert((workload.workload.object.clone(), server.name.clone()), bytes);
            }
        }
        Self { objects, findings, serious, maxmemory }
    }

    pub(super) fn has(&self, finding: &FindingId) -> bool {
        self.findings.contains(finding)
    }

    pub(super) fn object(&self, name: &ObjectRef) -> Option<&Value> {
        self.objects.get(name).map(|object| &**object)
    }

    /// Finds an object by name. A generated ConfigMap also matches if only Kustomize's hash suffix differs.
    fn find_counterpart(&self, name: &ObjectRef) -> Option<(&ObjectRef, &Arc<Value>)> {
        self.objects.get_key_value(name).or_else(|| {
            let stem = strip_kustomize_hash_suffix(&name.name).filter(|_| name.kind == "ConfigMap")?;
            self.objects.iter().find(|(other, _)| {
                other.kind == name.kind
                    && other.namespace == name.namespace
                    && strip_kustomize_hash_suffix(&other.name) == Some(stem)
            })
        })
    }
}

/// The reason why an edit of source files fails verification and is not written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Disproof {
    #[error("it would add or remove {0}")]
    Object(ObjectRef),
    #[error("it would also change {1} of {0}")]
    Place(Box<ObjectRef>, Pointer),
    #[error("it would give {0} a maxmemory that is not meant for it")]
    Maxmemory(ObjectRef),
    #[error("it would bring {} to {}", .0.rule, .0.workload)]
    NewFinding(Box<FindingId>),
    #[error("it would not end {} of {}", .0.rule, .0.workload)]
    FindingStays(Box<FindingId>),
    #[error("the API server would refuse it for a deployed {0}; pass --new if there is none")]
    Refused(ObjectRef),
}

/// The conditions for the lenient check of an edit to a known chart's values, which may change any derived field.
pub(super) struct Tolerance<'a> {
    /// The rules whose new findings are accepted, because the advice has warned of them.
    pub(super) announced: &'a [RuleId],
    pub(super) is_new: bool,
}

/// The changes that an edit may make to one rendering.
#[derive(Clone)]
pub(super) struct Proof {
    pub(super) before: Rendering,
    intended: Rendering,
    /// The Redis directives that the fixes set. The edited sources may deliver them in another place than `intended`
    /// does.
    directives: Vec<DirectiveWords>,
    /// The findings that only appear after another fix, such as a replica buffer finding after a maxmemory is set.
    later: Vec<FindingId>,
    /// The fields that differ between two renderings of the same sources. A root pointer means that the object's name
    /// is random.
    random: BTreeSet<(ObjectRef, Pointer)>,
}

impl Proof {
    /// Creates the check for one edit. `intended` is the rendering `before` with `fixes` applied in memory.
    pub(super) fn new<'a>(before: Rendering, intended: Rendering, fixes: impl Iterator<Item = &'a Applied>) -> Self {
        let fixes: Vec<&Applied> = fixes.collect();
        let later = fixes.iter().map(|fix| FindingId::of(&fix.fixable.finding)).filter(|id| !before.has(id)).collect();
        let mut directives = Vec::new();
        for edit in fixes.iter().flat_map(|fix| &fix.chosen.edits) {
            if let Edit::Directive { name, value, .. } = edit {
                let [name, value] = [name, value].map(|text| list_words(Some(&text.as_str().into())));
                directives.push(DirectiveWords { name, value });
            }
        }
        Self { before, intended, directives, later, random: BTreeSet::new() }
    }

    /// Allows changes to every field that differs in a second rendering of the unchanged sources, such as a random
    /// password.
    pub(super) fn allow_random(&mut self, second_rendering: &Rendering) {
        for (name, old) in &self.before.objects {
            let places = second_rendering
                .object(name)
                .map_or_else(|| vec![Pointer::root()], |new| list_differing_fields(old, new));
            self.random.extend(places.into_iter().map(|at| (name.clone(), at)));
        }
    }

    /// Allows the edit to introduce `finding`, which a later edit may resolve.
    pub(super) fn allow_finding(&mut self, finding: &FindingId) {
        self.intended.findings.insert(finding.clone());
    }

    /// Copies the random fields from `previous`, which verified the edit that produced `self.before`.
    pub(super) fn inherit_random(&mut self, previous: &Self) {
        self.random.clone_from(&previous.random);
        let renamed = self.before.objects.keys().filter(|name| previous.before.find_counterpart(name).is_none());
        self.random.extend(renamed.map(|name| (name.clone(), Pointer::root())));
    }

    /// Checks that only the intended fields changed, that no finding is new, and that `resolved_findings` no longer
    /// appear.
    pub(super) fn check(&self, after: &Rendering, resolved_findings: &[FindingId]) -> Result<(), Disproof> {
        self.check_objects(after)?;
        for (server, bytes) in &after.maxmemory {
            if [&self.before, &self.intended].iter().all(|known| known.maxmemory.get(server) != Some(bytes)) {
                return Err(Disproof::Maxmemory(server.0.clone()));
            }
        }
        let mut new = after.findings.iter().filter(|finding| !self.before.has(finding) && !self.intended.has(finding));
        // A new finding is tolerated while its workload still has follow-up fixes to come, which will resolve it.
        if let Some(new) =
            new.find(|finding| !self.later.iter().any(|id| id.workload == finding.workload && after.has(id)))
        {
            return Err(Disproof::NewFinding(new.clone().into()));
        }
        resolved_findings
            .iter()
            .find(|finding| after.has(finding))
            .map_or(Ok(()), |remaining| Err(Disproof::FindingStays(remaining.clone().into())))
    }

    /// Checks only that nothing gets worse: no server or known maxmemory disappears, no unannounced serious finding
    /// appears, and the API server would accept the update.
    pub(super) fn check_outcome(&self, after: &Rendering, tolerance: &Tolerance) -> Result<(), Disproof> {
        for (server, bytes) in &self.before.maxmemory {
            match after.maxmemory.get(server) {
                None => return Err(Disproof::Object(server.0.clone())),
                Some(None) if bytes.is_some() => return Err(Disproof::Maxmemory(server.0.clone())),
                Some(_) => {}
            }
        }
        let mut new = after.serious.difference(&self.before.serious);
        if let Some(new) = new.find(|new| !tolerance.announced.iter().any(|rule| rule.as_str() == new.rule)) {
            return Err(Disproof::NewFinding(new.clone().into()));
        }
        if tolerance.is_new {
            return Ok(());
        }
        for (name, old) in &self.before.objects {
            if after.object(name).is_some_and(|new| !list_refused_changes(old, new).is_empty()) {
                return Err(Disproof::Refused(name.clone()));
            }
        }
        Ok(())
    }

    /// Lists the workloads whose `replicas` changed to the intended number. Charts derive scripts and Services from
    /// that number.
    fn list_scaled(&self, after: &Rendering) -> Vec<&ObjectRef> {
        let count = |rendering: &Rendering, name| rendering.object(name)?.pointer("/spec/replicas")?.as_u64();
        let mut names: Vec<&ObjectRef> = self.before.objects.keys().collect();
        names.retain(|name| {
            count(after, *name) != count(&self.before, *name) && count(after, *name) == count(&self.intended, *name)
        });
        names
    }

    fn check_objects(&self, after: &Rendering) -> Result<(), Disproof> {
        let scaled = self.list_scaled(after);
        let mut random_kinds = Vec::new();
        let mut added = Vec::new();
        let mut config_maps = Vec::new();
        for (name, object) in after.objects.iter().filter(|(name, _)| self.before.find_counterpart(name).is_none()) {
            if name.kind == "ConfigMap" && self.holds_only_directives(object) {
                config_maps.push(name.name.as_str());
            } else if scaled.is_empty() || name.kind != "Service" {
                added.push(name);
            }
        }
        for (name, old) in &self.before.objects {
            let is_derived = scaled.contains(&name) || (!scaled.is_empty() && name.kind == "ConfigMap");
            let Some((_, new)) = after.find_counterpart(name) else {
                if !self.random.contains(&(name.clone(), Pointer::root())) {
                    return Err(Disproof::Object(name.clone()));
                }
                random_kinds.push(&name.kind);
                continue;
            };
            if is_derived {
                continue;
            }
            let new: &Value = if config_maps.is_empty() { new } else { &unmount(new, &config_maps) };
            let intended = self.intended.object(name).unwrap_or(old);
            for at in list_differing_fields(old, new) {
                let place = Difference { old: at.find(old), new: at.find(new), intended: at.find(intended), at: &at };
                if !self.allows(&place)
                    && !annotates_pods_instead(&place, intended)
                    && !self.random.contains(&(name.clone(), at.clone()))
                {
                    return Err(Disproof::Place(name.clone().into(), at));
                }
            }
        }
        for name in added {
            let index = random_kinds.iter().position(|kind| **kind == name.kind);
            random_kinds.swap_remove(index.ok_or_else(|| Disproof::Object(name.clone()))?);
        }
        Ok(())
    }

    fn allows(&self, difference: &Difference) -> bool {
        let Difference { at, old, new, intended } = *difference;
        if new == intended || new.zip(intended).is_some_and(|(new, intended)| is_same_amount(new, intended)) {
            return true;
        }
        // Charts derive both timeouts of a probe from one value, so a timeout may differ from the intended one by a
        // second.
        if old != intended && at.as_str().contains("Probe/") && new.is_some_and(|new| !new.is_array()) {
            return true;
        }
        if new.and_then(Value::as_str).is_some_and(|new| is_derived_from_content(at, old.and_then(Value::as_str), new))
        {
            return true;
        }
        self.differs_only_in_directives(old, new)
    }

    fn holds_only_directives(&self, config_map: &Value) -> bool {
        let Some(files) = config_map["data"].as_object() else { return false };
        !files.is_empty() && files.values().all(|file| self.differs_only_in_directives(None, Some(file)))
    }

    fn differs_only_in_directives(&self, old: Option<&Value>, new: Option<&Value>) -> bool {
        let old = list_words(old);
        let mut new = list_words(new);
        // A chart's key for maxmemory may also write `maxmemory-policy noeviction`, which is the default and is
        // ignored.
        if !old.iter().any(|word| is_name(word, POLICY))
            && !self.directives.iter().any(|directive| directive.name == [POLICY])
            && let Some(at) = new.windows(2).position(|pair| pair == [POLICY, DEFAULT_POLICY])
        {
            new.drain(at..at + 2);
        }
        let sets_directive = self.directives.iter().any(|directive| directive.is_set_in(&new));
        sets_directive && self.drop_directives(&old) == self.drop_directives(&new)
    }

    /// Returns `words` without the directives that the fixes set, whatever values those directives have.
    fn drop_directives<'w>(&self, words: &'w [String]) -> Vec<&'w String> {
        let (mut kept, mut rest) = (Vec::new(), words);
        while let Some(word) = rest.first() {
            let directive = self.directives.iter().find(|directive| directive.is_named_at(rest));
            if directive.is_none() {
                kept.push(word);
            }
            rest = rest.get(directive.map_or(1, DirectiveWords::count)..).unwrap_or_default();
        }
        kept
    }
}

/// A Redis directive split into words. For `client-output-buffer-limit`, the name has two words and the value three.
#[derive(Clone)]
struct DirectiveWords {
    name: Vec<String>,
    value: Vec<String>,
}

impl DirectiveWords {
    fn count(&self) -> usize {
        (self.name.len() + self.value.len()).max(1)
    }

    fn is_named_at(&self, words: &[String]) -> bool {
        words.len() >= self.name.len() && words.iter().zip(&self.name).all(|(word, name)| is_name(word, name))
    }

    fn is_set_in(&self, words: &[String]) -> bool {
        words.windows(self.count()).any(|window| {
            let mut values = window.iter().skip(self.name.len()).zip(&self.value);
            self.is_named_at(window) && values.all(|(written, value)| means_the_same(written, value))
        })
    }
}

/// The values of one field in the original, the edited and the intended rendering.
#[derive(Clone, Copy)]
struct Difference<'a> {
    at: &'a Pointer,
    old: Option<&'a Value>,
    new: Option<&'a Value>,
    intended: Option<&'a Value>,
}

/// Returns true if the edit puts the purpose annotation on the Pod template, while the fix intended it for the
/// workload.
fn annotates_pods_instead(difference: &Difference, intended: &Value) -> bool {
    *difference.at == Pointer::new("/spec/template/metadata/annotations").key(PURPOSE)
        && difference.new == Pointer::new("/metadata/annotations").key(PURPOSE).find(intended)
}

fn is_same_amount(first: &Value, second: &Value) -> bool {
    let [first, second] = [first, second].map(scalar_to_string);
    !first.is_empty()
        && (means_the_same(&first, &second)
            || Quantity::parse(&first).is_ok_and(|quantity| Quantity::parse(&second) == Ok(quantity)))
}

/// Returns true if the field is a hash of other content: a checksum annotation, which may be new, or the name of a
/// generated ConfigMap.
fn is_derived_from_content(at: &Pointer, old: Option<&str>, new: &str) -> bool {
    let is_digest = |text: &str| text.len() >= MIN_DIGEST && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if at.as_str().contains("/metadata/annotations/") {
        return old.is_none_or(is_digest) && is_digest(new);
    }
    at.as_str().ends_with("/name")
        && old.and_then(strip_kustomize_hash_suffix).is_some_and(|stem| strip_kustomize_hash_suffix(new) == Some(stem))
}

fn is_name(word: &str, directive: &str) -> bool {
    word.trim_start_matches('-').eq_ignore_ascii_case(directive)
}

/// Splits one item of an argument list into words. An empty item counts as a word, as in `--save ""`.
fn list_words_of_item(item: &Value) -> Vec<String> {
    if item == "" { vec![String::new()] } else { list_words(Some(item)) }
}

/// Lists the words of a script, a configuration file or a command line, without comment lines and quotes.
fn list_words(value: Option<&Value>) -> Vec<String> {
    match value {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Array(items)) => items.iter().flat_map(list_words_of_item).collect(),
        Some(Value::String(text)) => {
            let lines =
                text.lines().filter(|line| !line.trim_start().starts_with('#') && !is_frame_of_appended_text(line));
            let words = lines.flat_map(str::split_whitespace).filter(|word| *word != "\\");
            words.map(|word| word.trim_matches(['"', '\'']).to_owned()).collect()
        }
        Some(other) => vec![other.to_string()],
    }
}
