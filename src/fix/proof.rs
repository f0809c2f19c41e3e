//! Verifies an edit of a chart's or an overlay's source files by comparing three renderings: the original, the original
//! with the fixes applied in memory (`intended`), and the rendering after the edit.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::Value;

use super::finding_id::FindingId;
use super::hashes::{blank_hashes, differ_only_in_hash, is_change_of_hash};
use super::plan::AppliedFileFix;
use super::plumbing::{is_heredoc_or_echo_boilerplate, without_config_map_references};
use super::words::are_directive_values_equivalent;
use crate::engine::FixTrust;
use crate::kubernetes::{
    ObjectRef, Pointer, Quantity, list_changes_api_server_would_reject, list_differing_fields, scalar_to_string,
};
use crate::manifests::ManifestSet;
use crate::policy::{Policies, ShownAdvice};
use crate::purpose::PURPOSE;
use crate::redis::DEFAULT_SAVE_OPTIONS;
use crate::rules::{Edit, RuleId, SAVE, Severity};
use crate::workload::Config;

/// The eviction policy of a server that sets none.
const DEFAULT_EVICTION_POLICY: &str = "noeviction";
const EVICTION_POLICY_DIRECTIVE: &str = "maxmemory-policy";

/// A snapshot of the objects that a chart or overlay renders, with their findings.
#[derive(Clone)]
pub(super) struct Rendering {
    objects: BTreeMap<ObjectRef, Arc<Value>>,
    /// The ConfigMaps and Secrets, by namespace and by their name without hashes.
    hashed: BTreeMap<(String, String), Vec<ObjectRef>>,
    findings: BTreeSet<FindingId>,
    /// The findings of medium or high severity.
    serious: BTreeSet<FindingId>,
    /// The maxmemory in bytes of each server, by workload and container name; `None` if it is unset or unknown.
    maxmemory: BTreeMap<(ObjectRef, String), Option<u64>>,
    /// The configuration of each server and Sentinel, by workload and container name.
    configs: BTreeMap<(ObjectRef, String), Arc<Config>>,
    /// The workloads that another chart than the deployed one has rendered, each with the explanation.
    stand_ins: BTreeMap<ObjectRef, String>,
}

impl Rendering {
    pub(super) fn from_manifests(set: &ManifestSet, policies: &Policies) -> Self {
        let objects: BTreeMap<_, _> =
            set.list_objects().map(|(name, object)| (name.clone(), Arc::clone(object))).collect();
        let mut hashed: BTreeMap<_, Vec<ObjectRef>> = BTreeMap::new();
        for name in objects.keys().filter(|name| name.kind == "ConfigMap" || name.kind == "Secret") {
            hashed.entry((name.namespace.clone(), blank_hashes(&name.name))).or_default().push(name.clone());
        }
        let (mut findings, mut maxmemory) = (BTreeSet::new(), BTreeMap::new());
        let (mut serious, mut configs, mut stand_ins) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        let policies = &policies.with_advice_computed_for(ShownAdvice::None);
        for workload in set.redis_workloads_with_image_aliases(Some(policies)) {
            for judged in workload.judge(policies) {
                findings.insert(FindingId::from_finding(&judged.finding));
                serious.extend(
                    (judged.finding.severity >= Severity::Medium).then(|| FindingId::from_finding(&judged.finding)),
                );
            }
            findings.extend(
                workload
                    .list_fixable_findings(policies, FixTrust::Unsafe)
                    .iter()
                    .map(|fixable| FindingId::from_finding(&fixable.finding)),
            );
            for server in workload.workload.servers() {
                let bytes = server.config.as_ref().and_then(|config| Some(config.maxmemory.value()?.value));
                maxmemory.insert((workload.workload.object.clone(), server.name.clone()), bytes);
            }
            let name = workload.name();
            for container in workload.workload.redis_containers() {
                if let Some(config) = &container.config {
                    configs.insert((name.clone(), container.name.clone()), Arc::new(Config::clone(config)));
                }
            }
            if let Some(explanation) = workload.explain_stand_in() {
                stand_ins.insert(name.clone(), explanation);
            }
        }
        Self { objects, hashed, findings, serious, maxmemory, configs, stand_ins }
    }

    /// Fails if another chart than the deployed one has rendered `workload`, or with `None` any workload.
    pub(super) fn verify_chart_is_real(&self, workload: Option<&ObjectRef>) -> Result<(), VerificationFailure> {
        match workload.map_or(self.stand_ins.first_key_value(), |workload| self.stand_ins.get_key_value(workload)) {
            Some((name, explanation)) => Err(VerificationFailure::StandIn(name.clone().into(), explanation.clone())),
            None => Ok(()),
        }
    }

    /// Returns true if the values that `fix` sets are rendered. That its finding is gone does not prove it, since
    /// another edit may have ended the finding. The request beside a new limit may follow in a fix of its own.
    pub(super) fn shows_fix(&self, fix: &AppliedFileFix) -> bool {
        let mut edits = fix.chosen.edits.iter();
        edits.all(|edit| self.shows_edit(fix, edit) || (fix.chosen.edits.len() > 1 && sets_memory_request(edit)))
    }

    pub(super) fn shows_edit(&self, fix: &AppliedFileFix, edit: &Edit) -> bool {
        let workload = &fix.fixable.finding.workload;
        match edit {
            Edit::Directive { container, name, value, .. } => {
                let Some(config) = self.configs.get(&(workload.clone(), container.clone())) else { return false };
                config.directive(name).value().is_some_and(|rendered| has_same_words(&rendered.value, value))
            }
            // The edits of an operator's resource are about the workload that the operator makes.
            Edit::Set { .. } if !fix.chosen.fields.is_empty() => {
                let Some(resource) = self.find_object(workload) else { return false };
                let mut fields = fix.chosen.fields.iter();
                fields.all(|(field, value)| {
                    field.display_path().ends_with("requests.memory") != sets_memory_request(edit)
                        || field
                            .read_effective_value(resource)
                            .is_some_and(|set| is_same_value_or_quantity(&set, value))
                })
            }
            // A chart may derive a probe's timings from one value, and may put an annotation on its Pods.
            Edit::Set { at, .. } if at.as_str().contains("Probe/") || at.as_str().starts_with("/metadata/") => true,
            Edit::Set { object, at, value } => {
                let Some(object) = self.find_object(object.as_ref().unwrap_or(workload)) else { return true };
                let mut rendered = at.find(object).filter(|rendered| !rendered.is_null());
                if rendered.is_none() && sets_memory_request(edit) {
                    rendered = Pointer::new(&at.as_str().replace("/requests/", "/limits/")).find(object);
                }
                // The fields inside a map or a list are compared with the intended rendering.
                scalar_to_string(value).is_empty()
                    || value.is_object()
                    || value.is_array()
                    || rendered.is_some_and(|rendered| is_same_value_or_quantity(rendered, value))
            }
        }
    }

    pub(super) fn has_finding(&self, finding: &FindingId) -> bool {
        self.findings.contains(finding)
    }

    pub(super) fn find_object(&self, name: &ObjectRef) -> Option<&Value> {
        self.objects.get(name).map(|object| &**object)
    }

    /// Finds an object by name. A ConfigMap or Secret also matches if only a hash in its name differs.
    fn find_object_ignoring_hash_suffix(&self, name: &ObjectRef) -> Option<(&ObjectRef, &Arc<Value>)> {
        let exact = self.objects.get_key_value(name);
        if exact.is_some() || (name.kind != "ConfigMap" && name.kind != "Secret") {
            return exact;
        }
        let mut alike = self.hashed.get(&(name.namespace.clone(), blank_hashes(&name.name)))?.iter();
        self.objects
            .get_key_value(alike.find(|other| other.kind == name.kind && differ_only_in_hash(&name.name, &other.name))?)
    }
}

/// The reason why an edit of source files fails verification and is not written.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum VerificationFailure {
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
    #[error("{1}")]
    StandIn(Box<ObjectRef>, String),
}

/// The conditions for the lenient check of an edit to a known chart's values, which may change any derived field.
pub(super) struct LenientCheckOptions<'a> {
    /// The rules whose new findings are accepted, because the advice has warned of them.
    pub(super) announced_rules: &'a [RuleId],
    pub(super) is_new: bool,
}

/// The changes that an edit may make to one rendering.
#[derive(Clone)]
pub(super) struct RenderingVerifier {
    pub(super) before: Rendering,
    intended: Rendering,
    /// The Redis directives that the fixes set. The edited sources may deliver them in another place than `intended`
    /// does.
    directives: Vec<DirectiveWords>,
    /// The findings that only appear after another fix, such as a replica buffer finding after a maxmemory is set.
    follow_up_findings: Vec<FindingId>,
    /// The fields that differ between two renderings of the same sources. A root pointer means that the object's name
    /// is random.
    random_fields: BTreeSet<(ObjectRef, Pointer)>,
}

impl RenderingVerifier {
    /// Creates the check for one edit. `intended` is the rendering `before` with `fixes` applied in memory.
    pub(super) fn new<'a>(
        before: Rendering,
        intended: Rendering,
        fixes: impl Iterator<Item = &'a AppliedFileFix>,
    ) -> Self {
        let fixes: Vec<&AppliedFileFix> = fixes.collect();
        let later = fixes
            .iter()
            .map(|fix| FindingId::from_finding(&fix.fixable.finding))
            .filter(|id| !before.has_finding(id))
            .collect();
        let (mut directives, mut seen) = (Vec::new(), BTreeSet::new());
        for edit in fixes.iter().flat_map(|fix| &fix.chosen.edits) {
            if let Edit::Directive { name, value, .. } = edit
                && seen.insert((name, value))
            {
                let [name, value] =
                    [name, value].map(|text| split_config_or_command_into_words(Some(&text.as_str().into())));
                directives.push(DirectiveWords { name, value });
            }
        }
        // The default save points go with an old Redis's first argument, although no fix names them.
        if !directives.is_empty()
            && before.configs.values().any(|config| config.needs_save_points_with_first_argument())
        {
            let value = DEFAULT_SAVE_OPTIONS.split(' ').map(str::to_owned).collect();
            directives.push(DirectiveWords { name: vec![SAVE.to_owned()], value });
        }
        Self { before, intended, directives, follow_up_findings: later, random_fields: BTreeSet::new() }
    }

    /// Allows changes to every field that differs in a second rendering of the unchanged sources, such as a random
    /// password.
    pub(super) fn allow_randomly_generated_fields(&mut self, second_rendering: &Rendering) {
        for (name, old) in &self.before.objects {
            let places = second_rendering
                .find_object(name)
                .map_or_else(|| vec![Pointer::root()], |new| list_differing_fields(old, new));
            self.random_fields.extend(places.into_iter().map(|at| (name.clone(), at)));
        }
    }

    /// Allows the edit to introduce `finding`, which a later edit may resolve.
    pub(super) fn allow_new_finding(&mut self, finding: &FindingId) {
        self.intended.findings.insert(finding.clone());
    }

    /// Keeps `fix` to be made, although its finding ended with the edit that `previous` verified.
    pub(super) fn keep_fix_open(&mut self, fix: &AppliedFileFix, previous: &Self) {
        for (server, bytes) in &previous.intended.maxmemory {
            if previous.before.maxmemory.get(server) != Some(bytes) {
                self.intended.maxmemory.insert(server.clone(), *bytes);
            }
        }
        self.directives.extend(previous.directives.iter().cloned());
        self.intended.findings.extend(previous.intended.findings.iter().cloned());
        self.before.findings.insert(FindingId::from_finding(&fix.fixable.finding));
    }

    /// Copies the random fields from `previous`, which verified the edit that produced `self.before`.
    pub(super) fn copy_random_fields_from(&mut self, previous: &Self) {
        self.random_fields.clone_from(&previous.random_fields);
        let renamed =
            self.before.objects.keys().filter(|name| previous.before.find_object_ignoring_hash_suffix(name).is_none());
        self.random_fields.extend(renamed.map(|name| (name.clone(), Pointer::root())));
    }

    /// Checks that only the intended fields changed, that no finding is new, and that `resolved_findings` no longer
    /// appear.
    pub(super) fn verify_only_intended_changes(
        &self,
        after: &Rendering,
        resolved_findings: &[FindingId],
    ) -> Result<(), VerificationFailure> {
        for ended in self.before.findings.difference(&after.findings) {
            self.before.verify_chart_is_real(Some(&ended.workload))?;
        }
        self.verify_object_changes_are_intended(after)?;
        for (server, bytes) in &after.maxmemory {
            if [&self.before, &self.intended].iter().all(|known| known.maxmemory.get(server) != Some(bytes)) {
                return Err(VerificationFailure::Maxmemory(server.0.clone()));
            }
        }
        let mut new = after
            .findings
            .iter()
            .filter(|finding| !self.before.has_finding(finding) && !self.intended.has_finding(finding));
        // A new finding is tolerated while its workload still has follow-up fixes to come, which will resolve it.
        if let Some(new) = new.find(|finding| {
            !self.follow_up_findings.iter().any(|id| id.workload == finding.workload && after.has_finding(id))
        }) {
            return Err(VerificationFailure::NewFinding(new.clone().into()));
        }
        resolved_findings
            .iter()
            .find(|finding| after.has_finding(finding))
            .map_or(Ok(()), |remaining| Err(VerificationFailure::FindingStays(remaining.clone().into())))
    }

    /// Checks only that nothing gets worse: no server or known maxmemory disappears, no unannounced serious finding
    /// appears, and the API server would accept the update.
    pub(super) fn verify_nothing_gets_worse(
        &self,
        after: &Rendering,
        tolerance: &LenientCheckOptions,
    ) -> Result<(), VerificationFailure> {
        for (server, bytes) in &self.before.maxmemory {
            match after.maxmemory.get(server) {
                None => return Err(VerificationFailure::Object(server.0.clone())),
                Some(None) if bytes.is_some() => return Err(VerificationFailure::Maxmemory(server.0.clone())),
                Some(_) => {}
            }
        }
        let mut new = after.serious.difference(&self.before.serious);
        if let Some(new) = new.find(|new| !tolerance.announced_rules.iter().any(|rule| rule.as_str() == new.rule)) {
            return Err(VerificationFailure::NewFinding(new.clone().into()));
        }
        if tolerance.is_new {
            return Ok(());
        }
        for (name, old) in &self.before.objects {
            if after.find_object(name).is_some_and(|new| !list_changes_api_server_would_reject(old, new).is_empty()) {
                return Err(VerificationFailure::Refused(name.clone()));
            }
        }
        Ok(())
    }

    /// Lists the workloads whose `replicas` changed to the intended number. Charts derive scripts and Services from
    /// that number.
    fn list_workloads_scaled_as_intended(&self, after: &Rendering) -> Vec<&ObjectRef> {
        let count = |rendering: &Rendering, name| rendering.find_object(name)?.pointer("/spec/replicas")?.as_u64();
        let mut names: Vec<&ObjectRef> = self.before.objects.keys().collect();
        names.retain(|name| {
            count(after, *name) != count(&self.before, *name) && count(after, *name) == count(&self.intended, *name)
        });
        names
    }

    fn verify_object_changes_are_intended(&self, after: &Rendering) -> Result<(), VerificationFailure> {
        let scaled = self.list_workloads_scaled_as_intended(after);
        let mut random_kinds = Vec::new();
        let mut added = Vec::new();
        let mut config_maps = Vec::new();
        for (name, object) in
            after.objects.iter().filter(|(name, _)| self.before.find_object_ignoring_hash_suffix(name).is_none())
        {
            if name.kind == "ConfigMap" && self.contains_only_fix_directives(object) {
                config_maps.push(name.name.as_str());
            } else if scaled.is_empty() || name.kind != "Service" {
                added.push(name);
            }
        }
        for (name, old) in &self.before.objects {
            let is_derived = scaled.contains(&name) || (!scaled.is_empty() && name.kind == "ConfigMap");
            let Some((found, new)) = after.find_object_ignoring_hash_suffix(name) else {
                if !self.random_fields.contains(&(name.clone(), Pointer::root())) {
                    return Err(VerificationFailure::Object(name.clone()));
                }
                random_kinds.push(&name.kind);
                continue;
            };
            if is_derived || (found != name && self.random_fields.contains(&(name.clone(), Pointer::root()))) {
                continue;
            }
            let new: &Value =
                if config_maps.is_empty() { new } else { &without_config_map_references(new, &config_maps) };
            let intended = self.intended.find_object(name).unwrap_or(old);
            for at in list_differing_fields(old, new) {
                let place =
                    FieldInRenderings { old: at.find(old), new: at.find(new), intended: at.find(intended), at: &at };
                if !self.is_field_change_allowed(&place)
                    && !is_change_of_hash(&at, old, new)
                    && !puts_intended_purpose_on_pod_template(&place, intended)
                    && !self.random_fields.contains(&(name.clone(), at.clone()))
                {
                    return Err(VerificationFailure::Place(name.clone().into(), at));
                }
            }
        }
        for name in added {
            let index = random_kinds.iter().position(|kind| **kind == name.kind);
            random_kinds.swap_remove(index.ok_or_else(|| VerificationFailure::Object(name.clone()))?);
        }
        Ok(())
    }

    fn is_field_change_allowed(&self, difference: &FieldInRenderings) -> bool {
        let FieldInRenderings { at, old, new, intended } = *difference;
        if new == intended || new.zip(intended).is_some_and(|(new, intended)| is_same_value_or_quantity(new, intended))
        {
            return true;
        }
        // Charts derive both timeouts of a probe from one value, so a timeout may differ from the intended one by a
        // second.
        if old != intended && at.as_str().contains("Probe/") && new.is_some_and(|new| !new.is_array()) {
            return true;
        }
        // A variable that is added for the directives may have only some of them.
        let [variables, meant] = [new, intended].map(|list| list?.as_array()?.split_last());
        if let (Some((added, kept)), Some((meant, others))) = (variables, meant)
            && at.as_str().ends_with("/env")
            && kept == others
            && added["name"] == meant["name"]
            && old.and_then(Value::as_array).map_or(0, Vec::len) == kept.len()
        {
            return self.differs_only_in_fix_directives(None, added.get("value"));
        }
        self.differs_only_in_fix_directives(old, new)
    }

    fn contains_only_fix_directives(&self, config_map: &Value) -> bool {
        let Some(files) = config_map["data"].as_object() else { return false };
        !files.is_empty() && files.values().all(|file| self.differs_only_in_fix_directives(None, Some(file)))
    }

    fn differs_only_in_fix_directives(&self, old: Option<&Value>, new: Option<&Value>) -> bool {
        let old = split_config_or_command_into_words(old);
        let mut new = split_config_or_command_into_words(new);
        // A chart's key for maxmemory may also write `maxmemory-policy noeviction`, which is the default and is
        // ignored.
        if !old.iter().any(|word| is_directive_name(word, EVICTION_POLICY_DIRECTIVE))
            && !self.directives.iter().any(|directive| directive.name == [EVICTION_POLICY_DIRECTIVE])
            && let Some(at) =
                new.windows(2).position(|pair| pair == [EVICTION_POLICY_DIRECTIVE, DEFAULT_EVICTION_POLICY])
        {
            new.drain(at..at + 2);
        }
        let sets_directive = self.directives.iter().any(|directive| directive.appears_with_same_value_in(&new));
        sets_directive && self.without_fix_directives(&old) == self.without_fix_directives(&new)
    }

    /// Returns `words` without the directives that the fixes set, whatever values those directives have.
    fn without_fix_directives<'w>(&self, words: &'w [String]) -> Vec<&'w String> {
        let (mut kept, mut rest) = (Vec::new(), words);
        while let Some(word) = rest.first() {
            let directive = self.directives.iter().find(|directive| directive.is_name_at_start_of(rest));
            if directive.is_none() {
                kept.push(word);
            }
            rest = rest.get(directive.map_or(1, DirectiveWords::word_count)..).unwrap_or_default();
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
    fn word_count(&self) -> usize {
        (self.name.len() + self.value.len()).max(1)
    }

    fn is_name_at_start_of(&self, words: &[String]) -> bool {
        words.len() >= self.name.len() && words.iter().zip(&self.name).all(|(word, name)| is_directive_name(word, name))
    }

    fn appears_with_same_value_in(&self, words: &[String]) -> bool {
        words.windows(self.word_count()).any(|window| {
            let mut values = window.iter().skip(self.name.len()).zip(&self.value);
            self.is_name_at_start_of(window)
                && values.all(|(written, value)| are_directive_values_equivalent(written, value))
        })
    }
}

/// The values of one field in the original, the edited and the intended rendering.
#[derive(Clone, Copy)]
struct FieldInRenderings<'a> {
    at: &'a Pointer,
    old: Option<&'a Value>,
    new: Option<&'a Value>,
    intended: Option<&'a Value>,
}

/// Returns true if the edit puts the purpose annotation on the Pod template, while the fix intended it for the
/// workload.
fn puts_intended_purpose_on_pod_template(difference: &FieldInRenderings, intended: &Value) -> bool {
    *difference.at == Pointer::new("/spec/template/metadata/annotations").key(PURPOSE)
        && difference.new == Pointer::new("/metadata/annotations").key(PURPOSE).find(intended)
}

fn is_same_value_or_quantity(first: &Value, second: &Value) -> bool {
    let [first, second] = [first, second].map(scalar_to_string);
    !first.is_empty()
        && (are_directive_values_equivalent(&first, &second)
            || Quantity::parse(&first).is_ok_and(|quantity| Quantity::parse(&second) == Ok(quantity)))
}

fn sets_memory_request(edit: &Edit) -> bool {
    matches!(edit, Edit::Set { at, .. } if at.as_str().ends_with("/requests/memory"))
}

fn has_same_words(first: &str, second: &str) -> bool {
    let [first, second] = [first, second].map(|text| text.split_whitespace().collect::<Vec<_>>());
    first.concat().trim_matches('"') == second.concat().trim_matches('"')
        || (first.len() == second.len()
            && first.iter().zip(&second).all(|(first, second)| are_directive_values_equivalent(first, second)))
}

fn is_directive_name(word: &str, directive: &str) -> bool {
    word.trim_start_matches('-').eq_ignore_ascii_case(directive)
}

/// Splits one item of an argument list into words. An empty item counts as a word, as in `--save ""`.
fn split_argument_into_words(item: &Value) -> Vec<String> {
    if item == "" { vec![String::new()] } else { split_config_or_command_into_words(Some(item)) }
}

/// Lists the words of a script, a configuration file or a command line, without comment lines and quotes.
fn split_config_or_command_into_words(value: Option<&Value>) -> Vec<String> {
    match value {
        None | Some(Value::Null) => Vec::new(),
        Some(Value::Array(items)) => items.iter().flat_map(split_argument_into_words).collect(),
        Some(Value::String(text)) => {
            let lines = text
                .lines()
                .filter(|line| !line.trim_start().starts_with('#') && !is_heredoc_or_echo_boilerplate(line));
            let words = lines.flat_map(str::split_whitespace).filter(|word| *word != "\\");
            words.map(|word| word.trim_matches(['"', '\'']).to_owned()).collect()
        }
        Some(other) => vec![other.to_string()],
    }
}
