//! Writes a derived maxmemory into the mounted ConfigMap if the policy sets `delivery: configmap`. The
//! `maxmemory-policy` and the output buffer limits that the policy gives to servers without them are written with it.
//!
//! The maxmemory is written only if exactly one known workload reads the ConfigMap and has no maxmemory. On a create,
//! no Pod of that workload may be ready: the ConfigMap may be recreated, or optional. On an update, the ConfigMap must
//! have had an owned line. A maxmemory from the user replaces the owned line, which is restored when the user removes
//! theirs.

use std::sync::Arc;

use serde_json::Value;

use crate::engine::assess::assessor::Assessor;
use crate::engine::assess::purpose::would_maxmemory_start_eviction;
use crate::engine::bound::{Earlier, Occasion, ServerFacts, Source, choose};
use crate::engine::findings::evaluate::Scope;
use crate::engine::purpose::find_purpose;
use crate::engine::request::related::RelatedWorkload;
use crate::engine::request::review::Review;
use crate::engine::verdict::{Operation, Verdict};
use crate::kubernetes::{Layered, ObjectRef, Pointer, json};
use crate::patch::{self, Line, Mark};
use crate::policy::{Mode, Policies, Policy, Target};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Context, Door, Edit, FixSideEffect, Lifecycle, MAXMEMORY_POLICY, OwnedValues, Scene};
use crate::workload::{Container, ExternalSetting, Workload};

/// A request for a ConfigMap that has owned lines, or may get them.
struct ConfigMapRequest<'a> {
    policies: &'a Policies,
    policy: &'a Policy,
    review: &'a Review<'a>,
    /// The lines that Plimsoll owned before the request.
    owned: &'a [Line],
    /// True if the lines keep their values instead of being derived again: in `warn` and `observe` mode, and when
    /// waiting lines are restored. The reason is that a rollback applies the ConfigMap while the workload still has the
    /// newer memory limit.
    should_keep_values: bool,
}

pub(crate) fn patch_config_map(policies: &Policies, review: &Review) -> Verdict {
    let request = review.request;
    let policy = choose_config_map_policy(policies, review);
    let is_enforced = policies.effective_mode_of_policy(policy) == Mode::Enforce;
    // An owned line that arrives with a CREATE counts as already present.
    let stored = request.old.as_deref().unwrap_or(&request.object);
    let present = patch::lines(stored);
    let is_created = request.operation == Operation::Create;
    let should_keep_values = !is_enforced || present.is_empty();
    let owned = if is_created { present } else { patch::list_lines_in_mark(stored) };
    if owned.is_empty() && !(is_enforced && is_created && policy.fix_adds_directive_to_config_map(MAXMEMORY)) {
        return Verdict::default();
    }
    let mut object = (*request.object).clone();
    patch::take_out_lines(&mut object);
    let config_map = ConfigMapRequest { policies, policy, review, owned: &owned, should_keep_values };
    let new_lines = choose_lines(&config_map, &object).unwrap_or_default();
    if new_lines.is_empty() {
        patch::keep_lines(&mut object, stored);
    }
    for line in &new_lines {
        if patch::put_line(&mut object, line).is_err() {
            return Verdict::default();
        }
    }
    if !is_created && patch::lines(&object).is_empty() {
        Mark::of(stored).write(&mut object); // The entries wait until the user removes their own maxmemory.
    }
    let warnings = if owned.is_empty() { warn_of_side_effects_of_new_lines(review, &new_lines) } else { Vec::new() };
    Verdict { patch: patch::diff(&request.object, &object), warnings, ..Verdict::default() }
}

/// Returns warnings about the side effects that newly added `lines` have on the server that reads them.
fn warn_of_side_effects_of_new_lines(review: &Review, lines: &[Line]) -> Vec<String> {
    let Some(related) = review.related.first() else { return Vec::new() };
    let with_object = Layered::with(review.surroundings.inventory, Arc::clone(&review.request.object));
    let Some(workload) = review.surroundings.with(&with_object).read_workload(&related.object) else {
        return Vec::new();
    };
    let Some(server) = workload.servers().next() else { return Vec::new() };
    let writes_policy = lines.iter().any(|line| line.name == MAXMEMORY_POLICY);
    let mut warnings = Vec::new();
    for Line { name, value, .. } in lines {
        // If a `maxmemory-policy` is added too, that policy determines the side effects of reaching maxmemory.
        if name == MAXMEMORY && writes_policy {
            continue;
        }
        if let Some(cost) = FixSideEffect::from_setting_directive(server, name, value) {
            warnings.push(format!("`{name} {value}` is added; cost: {cost}"));
        }
    }
    warnings
}

/// Returns the policy of the first workload that reads the ConfigMap, or the namespace's policy if no such workload is
/// known.
pub(crate) fn choose_config_map_policy<'a>(policies: &'a Policies, review: &Review) -> &'a Policy {
    match review.related.first() {
        Some(RelatedWorkload { workload, object }) => policies.of(&Target::workload(workload, object)),
        None => policies.of(&Target::namespace(&review.request.target.namespace)),
    }
}

/// Returns the lines to append to `config_map`, which must contain no owned lines; `None` if it must get none.
fn choose_lines(request: &ConfigMapRequest, config_map: &Value) -> Option<Vec<Line>> {
    let ConfigMapRequest { review, owned, .. } = *request;
    let [RelatedWorkload { object, .. }] = review.related.as_slice() else { return None };
    if review.has_unread_related || (owned.is_empty() && has_ready_pod(object)) {
        return None;
    }
    let without_lines = Layered::with(review.surroundings.inventory, Arc::new(config_map.clone()));
    let workload = review.surroundings.with(&without_lines).read_workload(object)?;
    let reader = RelatedWorkload { workload, object: Arc::clone(object) };
    let maxmemory = choose_maxmemory_line(request, &reader, &ObjectRef::of(config_map))?;
    let mut lines = list_lines_added_with_maxmemory(request, &reader, &maxmemory);
    if request.should_keep_values && !owned.is_empty() {
        let config = reader.workload.servers().next()?.config.as_ref()?;
        lines = owned.to_vec();
        lines.retain(|line| line.name != MAXMEMORY && config.directive(&line.name).is_unset());
    }
    // An update adds no new directive, so that data that was never evicted does not get an eviction policy.
    lines.retain(|line| owned.is_empty() || owned.iter().any(|previous| previous.name == line.name));
    lines.insert(0, maxmemory);
    Some(lines)
}

/// Returns the lines of the other directives that the policy adds to a server together with `maxmemory`.
fn list_lines_added_with_maxmemory(
    request: &ConfigMapRequest,
    reader: &RelatedWorkload,
    maxmemory: &Line,
) -> Vec<Line> {
    let ConfigMapRequest { policies, policy, review, .. } = *request;
    let assessor =
        Assessor { policy: Some(policy), scope: Scope::Builtin, ..Assessor::new(policies, review.surroundings) };
    let mut with_maxmemory = Workload::clone(&reader.workload);
    for server in reader.workload.servers() {
        let (container, value) = (server.name.clone(), Some(maxmemory.value.clone()));
        with_maxmemory.assume(&ExternalSetting { container, name: MAXMEMORY.to_owned(), value });
    }
    let mut lines = Vec::new();
    for assessment in assessor.assess_workload(&reader.object, &Arc::new(with_maxmemory)) {
        if assessment.directive_that_makes_finding_relevant() != Some(MAXMEMORY)
            || !assessment.is_policy_action_mutate()
        {
            continue;
        }
        for edit in assessment.fix_edits().iter().cloned() {
            if let Edit::Directive { name, value, derived, .. } = edit {
                lines.push(Line { key: maxmemory.key.clone(), name, value, derived });
            }
        }
    }
    lines
}

/// Returns `None` if the ConfigMap must not get a maxmemory.
fn choose_maxmemory_line(request: &ConfigMapRequest, reader: &RelatedWorkload, config_map: &ObjectRef) -> Option<Line> {
    let ConfigMapRequest { policies, policy, review, owned: lines, should_keep_values } = *request;
    let workload = &*reader.workload;
    let servers: Vec<&Container> = workload.servers().collect();
    let [server] = *servers.as_slice() else { return None };
    let key = find_key_to_append_maxmemory_to(server, config_map)?;
    let previous_line = lines.iter().find(|line| line.key == key && line.name == MAXMEMORY);
    if workload.operator.is_some() || (previous_line.is_none() && !lines.is_empty()) {
        return None;
    }
    let owned: OwnedValues = previous_line.iter().map(|line| line.owned_by(&server.name)).collect();
    let context = Context::new(Door::Admission, Lifecycle::Creating, policy.derivation).owned(owned);
    let occasion = Occasion::ConfigMap { keeps: should_keep_values };
    let mut facts = ServerFacts::new(occasion, policy.derivation, workload, server);
    facts.derived = facts.limit.and_then(|limit| context.maxmemory_for(workload, server, limit));
    if let Some(line) = previous_line {
        let bytes = size::parse_redis_size(&line.value).unwrap_or(0);
        facts.past.marked = Some(Earlier { bytes, limit: None, formula: None });
    } else {
        let scene = Scene::new(&context, workload, &reader.object, review.surroundings.inventory);
        let evicting =
            find_purpose(policies, policy, &scene).filter(|purpose| would_maxmemory_start_eviction(purpose, server));
        facts.vetoes.would_evict = evicting.map(|purpose| purpose.value);
    }
    let chosen = choose(&facts).into_written()?;
    if chosen.source == Source::Owned {
        return previous_line.cloned();
    }
    let value = size::format_redis_size(chosen.bytes);
    Some(Line { key, name: MAXMEMORY.to_owned(), value, derived: chosen.origin(server) })
}

/// Returns true if a stored workload has a ready Pod, which may contain data.
fn has_ready_pod(workload: &Value) -> bool {
    let counts =
        ["/status/readyReplicas", "/status/numberReady"].iter().filter_map(|at| json::at(workload, at)?.as_u64());
    counts.sum::<u64>() > 0
}

/// Returns the ConfigMap key of the configuration file that `server` reads last. Returns `None` if that file is not in
/// `config_map`, or if the server's maxmemory is already set or unknown.
fn find_key_to_append_maxmemory_to(server: &Container, config_map: &ObjectRef) -> Option<String> {
    let config = server.config.as_ref()?;
    // Lines can be appended only to a key under `data`, not under `binaryData`.
    let last = config
        .files
        .last()
        .filter(|place| place.object == *config_map && place.at.is_within(&Pointer::new("/data")))?;
    if config.maxmemory.is_unknown() || config.maxmemory.value().is_some_and(|set| set.value > 0) {
        return None;
    }
    last.at.segments().last()
}
