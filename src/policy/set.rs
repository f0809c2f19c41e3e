//! The policies and exceptions in force, and the selection of those that apply to a workload.

use std::collections::BTreeMap;
use std::sync::Arc;

use jiff::Timestamp;
use serde_json::Value;

use super::action::Mode;
use super::api::load;
use super::api::matching::{Labels, Target, labels_of};
use super::api::schema::{OnBudget, OnError};
use super::defaults::InstallationDefaults;
use super::enforce_label::EnforceLabel;
use super::exception::Exception;
use super::ignored::IgnoredRule;
use super::memory_size::DefaultMemory;
use super::model::Policy;
use super::purposes::{PurposeDeclaration, RepositoryPurposes};
use super::ruleset::Ruleset;
use crate::kubernetes::{Inventory, ObjectRef, text_at};
use crate::purpose::RepositoryEvidence;
use crate::rules::{self, Finding, GivenMemory};
use crate::workload::{ImageAliases, Surroundings, Workload};
use crate::yaml::format_did_you_mean_or_choices;

/// The policies in force. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Policies {
    /// The policies, sorted with the highest priority first.
    pub(crate) ranked: Arc<[Policy]>,
    /// The profile for workloads that no policy matches.
    fallback: Arc<Policy>,
    /// The setting that replaces the default memory of every profile, if it is named.
    default_memory: Option<DefaultMemory>,
    pub(crate) exceptions: Arc<[Exception]>,
    exception_index: Arc<ExceptionIndex>,
    pub(crate) ignored: Arc<[IgnoredRule]>,
    pub(crate) repository: Option<Arc<RepositoryPurposes>>,
    /// The evidence from a repository's files about the purpose of the one workload that is being judged, if any.
    pub(crate) evidence: Option<Arc<RepositoryEvidence>>,
    namespaces: Arc<BTreeMap<String, Labels>>,
    pub(crate) mode: Mode,
    /// The label (`--enforce-label`) that lets a namespace run in `enforce` although the global `--mode` is lower;
    /// `None` if no such label is configured.
    pub(crate) enforce_label: Option<Arc<EnforceLabel>>,
    /// If true, every policy runs in `enforce`, regardless of the configured modes.
    is_preview: bool,
    pub(crate) shown_advice: ShownAdvice,
    pub(crate) now: Option<Timestamp>,
}

/// Selects the findings whose advice the caller shows. The findings that would follow from advice are computed only for
/// these, because the workload has to be judged again for each alternative.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ShownAdvice {
    All,
    /// Advice is shown only for high-severity findings that harm a server, which the "next steps" of an audit may
    /// quote. The table of such an audit shows no finding's action, so admission is not simulated for the findings.
    Urgent,
    /// No advice is shown, so no patches are built either.
    None,
}

/// The positions of the exceptions, by the namespace and name of their workload.
#[derive(Debug, Default)]
struct ExceptionIndex(BTreeMap<String, BTreeMap<String, Vec<usize>>>);

impl ExceptionIndex {
    fn new(exceptions: &[Exception]) -> Self {
        let mut index = Self::default();
        for (position, Exception { workload, .. }) in exceptions.iter().enumerate() {
            let by_name = index.0.entry(workload.namespace.clone()).or_default();
            by_name.entry(workload.name.clone()).or_default().push(position);
        }
        index
    }

    fn find(&self, ObjectRef { namespace, name, .. }: &ObjectRef) -> Vec<usize> {
        let Some(by_name) = self.0.get(namespace) else { return Vec::new() };
        // The name of a Pod or ReplicaSet begins with its owner's.
        let names = name.match_indices('-').filter_map(|(end, _)| name.get(..end)).chain([name.as_str()]);
        let mut positions: Vec<usize> = names.filter_map(|name| by_name.get(name)).flatten().copied().collect();
        positions.sort_unstable();
        positions
    }
}

impl Policies {
    /// Returns the settings, such as the profile and the ruleset, for workloads that no policy matches.
    pub(crate) fn installation_defaults(&self) -> InstallationDefaults {
        InstallationDefaults {
            profile: self.fallback.name.clone(),
            ruleset: self.fallback.ruleset,
            write_to: self.fallback.write_to,
            images: self.fallback.images.clone(),
            exceptions_namespace: self.fallback.exceptions.namespaces.first().cloned(),
            default_memory: self.default_memory,
        }
    }

    /// Adds the exceptions of `others` to these policies.
    #[must_use]
    pub(crate) fn with_exceptions_of(mut self, others: &Self) -> Self {
        self.exceptions = self.exceptions.iter().chain(&*others.exceptions).cloned().collect();
        self.exception_index = Arc::new(ExceptionIndex::new(&self.exceptions));
        self
    }

    /// Adds entries that switch off rules for some of a repository's files.
    pub(crate) fn with_ignored_rules(mut self, ignored: &[IgnoredRule]) -> Self {
        self.ignored = self.ignored.iter().chain(ignored).cloned().collect();
        self
    }

    /// Sets the evidence from a repository's files, such as declarations and clients, about the purposes of its Redis
    /// servers.
    pub(crate) fn with_repository_purposes(self, repository: RepositoryPurposes) -> Self {
        Self { repository: Some(Arc::new(repository)), ..self }
    }

    /// Returns a copy of these policies with the repository's purpose declarations replaced by `declarations`.
    pub(crate) fn with_purpose_declarations_replaced(&self, declarations: Vec<PurposeDeclaration>) -> Self {
        let repository = self.repository.as_deref().cloned().unwrap_or_default();
        self.clone().with_repository_purposes(RepositoryPurposes { declarations, ..repository })
    }

    /// Returns a copy of these policies for judging one workload, with the repository's `evidence` about that
    /// workload's purpose, such as cache.
    pub(crate) fn with_purpose_evidence(&self, evidence: RepositoryEvidence) -> Self {
        Self { evidence: Some(Arc::new(evidence)), ..self.clone() }
    }

    pub(crate) fn with_advice_computed_for(&self, shown_advice: ShownAdvice) -> Self {
        Self { shown_advice, ..self.clone() }
    }

    pub(super) fn from_fallback_profile(fallback: Policy) -> Self {
        Self {
            ranked: Arc::default(),
            fallback: Arc::new(fallback),
            default_memory: None,
            exceptions: Arc::default(),
            exception_index: Arc::default(),
            ignored: Arc::default(),
            repository: None,
            evidence: None,
            namespaces: Arc::default(),
            mode: Mode::Enforce,
            enforce_label: None,
            is_preview: false,
            shown_advice: ShownAdvice::All,
            now: None,
        }
    }

    pub(super) fn with_policies_and_exceptions(
        mut self,
        mut policies: Vec<Policy>,
        exceptions: Vec<Exception>,
    ) -> Self {
        policies.sort_by_key(|policy| std::cmp::Reverse(policy.priority));
        for policy in &mut policies {
            policy.exceptions.namespaces.extend_from_slice(&self.fallback.exceptions.namespaces);
            if let Some(DefaultMemory(size)) = self.default_memory {
                policy.default_memory = size;
            }
        }
        self.ranked = policies.into();
        self.exception_index = Arc::new(ExceptionIndex::new(&exceptions));
        self.exceptions = exceptions.into();
        self
    }

    /// Replaces the settings for workloads that no policy matches. `defaults` must name a shipped profile.
    pub(crate) fn with_installation_defaults(mut self, defaults: &InstallationDefaults) -> Self {
        let fallback = Arc::make_mut(&mut self.fallback);
        if fallback.name != defaults.profile
            && let Ok(profile) = load::load_profile(&defaults.profile)
        {
            *fallback = profile;
        }
        fallback.pin(defaults.ruleset);
        fallback.write_to = defaults.write_to;
        fallback.images.clone_from(&defaults.images);
        fallback.exceptions.namespaces = Vec::from_iter(defaults.exceptions_namespace.clone());
        fallback.default_memory = defaults.default_memory_in_force();
        self.default_memory = defaults.default_memory;
        self
    }

    /// Returns a copy of these policies whose fixes write the size of `fix --memory`.
    pub(crate) fn with_given_memory(&self, memory: GivenMemory) -> Self {
        Self {
            ranked: self.ranked.iter().map(|policy| policy.with_given_memory(memory)).collect(),
            fallback: Arc::new(self.fallback.with_given_memory(memory)),
            ..self.clone()
        }
    }

    pub(crate) fn list_pins(&self) -> impl Iterator<Item = Ruleset> {
        self.ranked.iter().chain([&*self.fallback]).filter_map(|policy| policy.ruleset)
    }

    /// Sets the global mode (`observe`, `warn` or `enforce`). No policy runs in a stricter mode than this.
    #[must_use]
    pub fn capped(mut self, mode: Mode) -> Self {
        self.mode = mode;
        self
    }

    /// Returns these policies in a mode whose mutation only keeps the owned values.
    pub(crate) fn without_new_fixes(&self) -> Self {
        Self { mode: self.mode.min(Mode::Warn), is_preview: false, ..self.clone() }
    }

    /// Returns the policies for one namespace's requests. If the namespace has the label of `--enforce-label`, the
    /// global `--mode` no longer lowers the policies' own modes.
    pub(crate) fn lift_global_mode_cap_if_enforce_label_set(self, namespace: &str) -> Self {
        if self.namespace_has_enforce_label(namespace) { self.capped(Mode::Enforce) } else { self }
    }

    fn namespace_has_enforce_label(&self, namespace: &str) -> bool {
        let Some(label) = &self.enforce_label else { return false };
        self.namespaces.get(namespace).is_some_and(|labels| label.is_set_in(labels))
    }

    /// Sets the current time, against which exceptions expire. Without a time, no exception waives a finding.
    #[must_use]
    pub fn at(mut self, now: Timestamp) -> Self {
        self.now = Some(now);
        self
    }

    /// Sets the labels of namespaces, keyed by name. For any other namespace, only the name is known.
    #[must_use]
    pub fn with_namespaces(mut self, namespaces: BTreeMap<String, Labels>) -> Self {
        self.namespaces = Arc::new(namespaces);
        self
    }

    /// Returns the labels of all known namespaces, keyed by the namespace's name.
    pub(crate) fn labels_by_namespace_name(&self) -> &BTreeMap<String, Labels> {
        &self.namespaces
    }

    /// Returns the labels of a namespace; `None` if they are unknown.
    pub(crate) fn labels_of_namespace(&self, namespace: &str) -> Option<&Labels> {
        self.namespaces.get(namespace)
    }

    /// Returns true if choosing the policy or the mode requires the labels of namespaces.
    #[must_use]
    pub fn needs_namespaces(&self) -> bool {
        self.enforce_label.is_some()
            || self.ranked.iter().any(|policy| policy.matches.depends_on_namespace_labels_other_than_name())
    }

    /// Returns the highest-priority policy that matches `target`, a workload or a namespace; else the fallback profile.
    #[must_use]
    pub fn of(&self, target: &Target) -> &Policy {
        let namespace = target.namespace_labels_or_only_name_label(&self.namespaces);
        let matching = self.ranked.iter().find(|policy| policy.matches.matches_target(target, &namespace));
        matching.unwrap_or(&self.fallback)
    }

    /// Returns the resolver that maps a private image to the public image that it behaves as; `None` if neither a
    /// policy's `images` nor `--image-like` defines such an alias.
    pub(crate) fn image_aliases(&self) -> Option<&dyn ImageAliases> {
        let mut policies = self.ranked.iter().chain([&*self.fallback]);
        if policies.all(|policy| policy.images.is_empty()) { None } else { Some(self) }
    }

    /// Parses `object` into a model, treating private images as the public images that these policies map them to;
    /// `None` if `object` is not a Redis workload that can be modelled.
    pub(crate) fn parse_redis_workload_using_image_aliases(
        &self,
        object: &Arc<Value>,
        inventory: &dyn Inventory,
    ) -> Option<Workload> {
        let surroundings = Surroundings::from(inventory).with_image_aliases(self.image_aliases());
        surroundings.read_workload(object).map(Arc::unwrap_or_clone)
    }

    /// Returns a policy that might apply to `target` instead of the chosen one, because it has a higher priority and
    /// selects on namespace labels that are unknown; `None` if there is no such policy.
    #[must_use]
    pub(crate) fn waits_for_labels(&self, target: &Target) -> Option<&Policy> {
        if target.has_known_namespace_labels(&self.namespaces) {
            return None;
        }
        let applied = self.of(target);
        let higher = self.ranked.iter().take_while(|policy| policy.name != applied.name);
        let mut candidates = higher.filter(|policy| policy.matches.depends_on_namespace_labels_other_than_name());
        candidates.find(|policy| policy.matches.matches_ignoring_namespace_selector(target))
    }

    /// Returns true if any policy, or the fallback profile, satisfies `predicate`.
    pub(crate) fn any_policy_or_fallback_satisfies(&self, predicate: impl Fn(&Policy) -> bool) -> bool {
        self.ranked.iter().chain(std::iter::once(&*self.fallback)).any(predicate)
    }

    /// Lists the ids of the custom rules of all policies and of the fallback profile.
    pub(crate) fn list_custom_rule_ids(&self) -> impl Iterator<Item = &str> {
        let policies = self.ranked.iter().chain(std::iter::once(&*self.fallback));
        policies.flat_map(|policy| policy.custom.iter().map(|rule| rule.id().as_str()))
    }

    /// Returns an error message if `rule_id` is no built-in rule, notice or custom rule; `None` if the id is known.
    #[must_use]
    pub(crate) fn unknown_rule(&self, rule_id: &str) -> Option<String> {
        let built_in = rules::entries().map(|entry| entry.info.id);
        let notices = rules::NOTICES.iter().map(|notice| notice.id);
        let known: Vec<&str> = built_in.chain(notices).chain(self.list_custom_rule_ids()).collect();
        let is_known = known.contains(&rule_id) || rules::DELETED.contains(&rule_id);
        (!is_known).then(|| {
            format!(
                "there is no rule `{rule_id}`{} (`plimsoll rules` lists the built-in ones)",
                format_did_you_mean_or_choices(rule_id, &known)
            )
        })
    }

    /// Lists the names of the policies, highest priority first, without the fallback profile.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.ranked.iter().map(|policy| policy.name.as_str())
    }

    /// Returns the `onError` setting of a namespace, which decides a request whose review fails with an internal error.
    #[must_use]
    pub(crate) fn on_error(&self, namespace: &str) -> OnError {
        self.of(&Target::namespace(namespace)).on_error
    }

    /// Returns the `onBudget` setting of a namespace, which decides a request that exceeds a review's resource budget.
    /// Outside `enforce` mode it is always `warn`.
    #[must_use]
    pub(crate) fn on_budget(&self, namespace: &str) -> OnBudget {
        let policy = self.of(&Target::namespace(namespace));
        if self.effective_mode_of_policy(policy) == Mode::Enforce { policy.on_budget } else { OnBudget::Warn }
    }

    /// Returns the lower of the mode of `policy` and the global `--mode`, in the order `observe`, `warn`, `enforce`. A
    /// preview always runs in `enforce`.
    pub(crate) fn effective_mode_of_policy(&self, policy: &Policy) -> Mode {
        if self.is_preview { Mode::Enforce } else { self.mode.min(policy.mode) }
    }

    /// Returns these policies with every mode raised to `enforce`; `None` if that changes nothing in this namespace.
    pub(crate) fn to_enforce_preview_unless_already_enforced(&self, namespace: &str) -> Option<Self> {
        let target = Target::namespace(namespace);
        let labels = target.namespace_labels_or_only_name_label(&self.namespaces);
        let is_lower = self.any_policy_or_fallback_satisfies(|policy| {
            self.effective_mode_of_policy(policy) < Mode::Enforce
                && policy.matches.matches_namespace_name_and_labels(&target, &labels)
        });
        is_lower.then(|| Self { is_preview: true, ..self.clone() })
    }

    /// Returns true if every policy is forced to `enforce`, to preview the result that a request would have there.
    pub(crate) fn is_enforce_mode_preview(&self) -> bool {
        self.is_preview
    }

    /// Returns the highest mode that the named policy has in any namespace; `None` if the policy is not in force.
    #[must_use]
    pub(crate) fn mode_of(&self, policy_name: &str) -> Option<Mode> {
        let policy = self.ranked.iter().find(|policy| policy.name == policy_name)?;
        let is_uncapped = self.namespaces.iter().any(|(namespace, labels)| {
            self.namespace_has_enforce_label(namespace)
                && policy.matches.matches_namespace_name_and_labels(&Target::namespace(namespace), labels)
        });
        Some(if is_uncapped { policy.mode } else { self.effective_mode_of_policy(policy) })
    }

    /// Returns the unexpired exception that waives `finding`, from a namespace whose exceptions `policy` accepts;
    /// `None` if there is no such exception.
    pub(crate) fn find_unexpired_exception_waiving_finding(
        &self,
        policy: &Policy,
        finding: &Finding,
    ) -> Option<&Exception> {
        let now = self.now?;
        let honoured = &policy.exceptions;
        let mut exceptions = self
            .search_exceptions(&finding.workload)
            .filter(|exception| honoured.namespaces.contains(&exception.namespace));
        exceptions.find(|exception| {
            exception.names_rule_and_workload_of_finding(finding)
                && now < exception.effective_expiry(honoured.max_days, now)
        })
    }

    /// Returns the earliest expiry among the exceptions that now apply to `workload` under `policy`; `None` if none
    /// does.
    pub(crate) fn find_next_exception_expiry(&self, policy: &Policy, workload: &ObjectRef) -> Option<Timestamp> {
        let now = self.now?;
        let honoured = &policy.exceptions;
        let for_workload =
            self.search_exceptions(workload).filter(|exception| exception.names_workload_or_its_owner(workload));
        let applicable = for_workload.filter(|exception| honoured.namespaces.contains(&exception.namespace));
        applicable.map(|exception| exception.effective_expiry(honoured.max_days, now)).filter(|end| now < *end).min()
    }

    /// Lists at least the exceptions that name `workload` or its owner, in their order.
    fn search_exceptions(&self, workload: &ObjectRef) -> impl Iterator<Item = &Exception> {
        self.exception_index.find(workload).into_iter().filter_map(|position| self.exceptions.get(position))
    }

    /// Returns the longest lifetime in days (`maxDays`) that a policy allows an exception from `namespace`; `None` if
    /// no policy accepts exceptions from there.
    #[must_use]
    pub(crate) fn honoured_days(&self, namespace: &str) -> Option<u16> {
        let policies = self.ranked.iter().chain(std::iter::once(&*self.fallback));
        let exceptions = policies.map(|policy| &policy.exceptions);
        let honoured = exceptions.filter(|honoured| honoured.namespaces.iter().any(|name| name == namespace));
        honoured.map(|honoured| honoured.max_days).max()
    }
}

impl ImageAliases for Policies {
    /// Returns the public image, such as `bitnami/redis`, that `image` behaves as under the policy that matches
    /// `object`; `None` if it has no alias. Flavour and topology depend on the image, so a policy that selects on them
    /// may not match in the end, and the next policy is tried too.
    fn find_public_alias_for_image(&self, object: &Value, image: &str) -> Option<String> {
        let target = Target::namespace(text_at(object, "/metadata/namespace"));
        let (namespace, labels) = (target.namespace_labels_or_only_name_label(&self.namespaces), labels_of(object));
        for policy in &*self.ranked {
            if !policy.matches.matches_ignoring_flavour_and_topology(&target, &namespace, &labels) {
                continue;
            }
            let alias = policy.images.iter().find_map(|alias| alias.public_image_if_pattern_matches(image));
            if alias.is_some() {
                return alias;
            }
            if !policy.matches.has_flavour_or_topology_condition() {
                break;
            }
        }
        self.fallback.images.iter().find_map(|alias| alias.public_image_if_pattern_matches(image))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_the_exceptions_of_a_pod_and_its_possible_owners() {
        let exception = |(namespace, name)| Exception {
            name: "x".to_owned(),
            namespace: "platform".to_owned(),
            workload: ObjectRef::new("apps/v1", "StatefulSet", namespace, name),
            rules: Vec::new(),
            expires: Timestamp::MAX,
            created: None,
        };
        let named = [("shop", "cart-0"), ("shop", "car"), ("wiki", "cart"), ("shop", "cart")];
        let index = ExceptionIndex::new(&named.map(exception));
        assert_eq!(index.find(&ObjectRef::new("v1", "Pod", "shop", "cart-0")), [0, 3]);
    }
}
