//! The rule for a Redis server without a memory limit.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;

use super::memory_limit_below_data::may_new_limit_be_too_small_for_data;
use crate::kubernetes::Quantity;
use crate::purpose::PURPOSE;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::remedy::{AdviceOption, Decision};
use crate::rules::advice::resize::list_resize_edits;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::configured::ConfiguredRule;
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{FixSafety, GivenMemory, SettingGroup, Stage};
use crate::rules::define::live_check::estimate_limit_from_used_memory;
use crate::rules::define::parameters::QuantityParam;
use crate::rules::define::profile::{MUTATE_OR_DENY, MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::{SceneRule, SceneRuleAdapter};
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::own_limit::{OwnLimitReason, find_own_limit_reason};
use crate::rules::maxmemory::size;
use crate::rules::maxmemory::unwritten_limit::{
    IMPLAUSIBLE_LIMIT_BYTES, LIMIT_PATH, choose_default_memory_limit, choose_floor, find_adopted_limit,
    may_hold_more_than_request, memory_limit_before_update,
};
use crate::rules::scene::Scene;
use crate::workload::{
    Container, Needs, Persistence, Role, Storage, Workload, has_sign_of_server, is_known_server_or_sentinel_image,
};

/// The parameters, as a `RedisPolicy` writes them.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub(crate) struct MemoryLimitMissing {
    /// The limit to give a server that has neither limit nor request, such as `512Mi`. Unset: the fix is manual.
    default: Option<QuantityParam>,
    /// The bytes of `fix --memory`, or of an adoption. They replace a smaller request.
    #[serde(skip)]
    given: Option<u64>,
    /// True if `given` also replaces a lower limit.
    #[serde(skip)]
    resizes: bool,
    /// The lowest limit for one server, in bytes.
    #[serde(skip)]
    floor: u64,
}

/// Returns this rule, configured to give a server at least this memory limit and an equal request.
fn new_rule_with_minimum_limit(memory: GivenMemory) -> Arc<dyn ConfiguredRule> {
    let (GivenMemory::FirstLimit(bytes) | GivenMemory::Resize(bytes)) = memory;
    Arc::new(SceneRuleAdapter(MemoryLimitMissing {
        default: None,
        floor: 0,
        given: Some(bytes),
        resizes: matches!(memory, GivenMemory::Resize(_)),
    }))
}

rule! {
    /// A Redis server has no memory limit
    ///
    /// ## What it checks
    /// The rule reports a Redis server whose container has no `resources.limits.memory`. A memory limit of the whole Pod
    /// (`spec.resources`) passes, and so does a default from a LimitRange of the namespace. It also reports a container that
    /// looks like a server but whose image is unknown, and one with a Redis image whose start script can't be read. The latter passes
    /// as an init container or beside a known server, and is not refused if it already runs without a limit.
    ///
    /// ## Why it matters
    /// Without a limit Redis grows until the node runs out of memory, and the kernel then picks a victim among all Pods
    /// of that node. There is also nothing that maxmemory could be derived from.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// `default`: the limit for a server that has no request either, such as `1Gi`. Where it is unset, a new server gets the
    /// installation's `--default-memory`, which is 512Mi under `bounded` and `resilient`, and keeps that limit if the option
    /// changes. Without either, the fix is manual. A server with a smaller request gets this limit too.
    ///
    /// ## Fix safety
    /// The fix sets the limit to the request, or else to `default`. It never sets less than the server's own maxmemory requires,
    /// which is at least maxmemory / ratio and 1.1 x maxmemory + 12 MiB. Under `derive: resilient` the limit also holds a fork, and
    /// the output buffers that you have set. A lower request is raised with it.
    ///
    /// This is safe for a new workload. It is unsafe for a running server, which may already use more than its request, and would
    /// be killed by its first limit. So `plimsoll adopt` measures the data and records a limit, which the next rollout writes.
    /// `audit --live` advises the same size. If the server may have grown since, as after a restart of its container, the rollout
    /// writes no limit, and its first warning says how to measure again. Without a measurement, neither the webhook nor the audit
    /// advises the request as a limit.
    ///
    /// A bounded server whose update removes its limit [gets one back](../reference/updates.md#a-bounded-server-stays-bounded).
    ///
    /// The fix is manual if maxmemory is unknown, if the limit would be below 32 MiB, or if the whole Pod has a memory request
    /// and a second server or Sentinel. A lone server gets at least what the Pod's request leaves it, and that request is raised if it
    /// must be.
    ///
    /// Where a default applies, the fix is also manual for a new server that needs its own limit, even if it has a request:
    ///
    /// - a replica whose master is an IP address, is outside its namespace, or may hold more than the limit;
    /// - a server whose init container may restore data;
    /// - a server whose start script seems to set no maxmemory, and leaves no place for one;
    /// - a server that has an eviction policy and no maxmemory, unless it is a cache.
    ///
    /// `fix --memory` writes a size that you name.
    ///
    /// ## Sources
    /// Kubernetes, "Resource Management for Pods and Containers". Of 98 public manifests, 58% had no limit.
    MemoryLimitMissing = RuleInfo {
        id: "memory-limit-missing",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN).production(MUTATE_OR_DENY),
        stage: Some(Stage::Limit),
        settings: Some(SettingGroup::Limit),
        harm: Some(Harm::OomKill),
        chart_topic: Some(ChartTopic::Resources),
        with_first_limit: Some(new_rule_with_minimum_limit),
        follows_resources: true,
        reads_only_resources: true,
        is_essential: true,
    }
}

impl SceneRule for MemoryLimitMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        self.report_servers_without_limit(scene, findings);
        if let Some(limit) = self.given.filter(|_| self.resizes) {
            for resize in scene.workload().servers().flat_map(|server| list_resize_edits(scene, server, limit)) {
                let place = scene.workload().place(resize.at);
                let mut finding =
                    Self::finding(scene.workload(), &resize.subject, place, resize.message).with_fix(resize.fix);
                finding.is_resize = true;
                finding.take_cost_remarks(); // The costs of a maxmemory are those of a lower one.
                findings.push(finding);
            }
        }
    }
}

impl MemoryLimitMissing {
    fn report_servers_without_limit(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (context, workload) = (scene.context(), scene.workload());
        if workload.pod_memory.malformed.iter().any(|malformed| malformed.is_limit) {
            return; // The Pod has a limit, although it is malformed.
        }
        for server in workload.servers().filter(|server| lacks_limit(context, server)) {
            let message =
                ViolationMessage::with_container_as_subject(&server.name, "runs a Redis server without a memory limit");
            let default_limit = choose_default_memory_limit(scene, server);
            let floor = choose_floor(scene, server, self.default.map(QuantityParam::bytes))
                .max(find_share_of_pod_request(workload, server).unwrap_or(0));
            let rule = Self { floor, given: self.given.or_else(|| find_adopted_limit(scene, server)), ..*self };
            let mut finding =
                Self::report(workload, server, message, rule.suggest_memory_limit(scene, server, default_limit));
            finding.needs_own_limit = scene.depends_on_unknown_image(server);
            if let Some((reason, limit)) = rule.find_reason_against_default(scene, server) {
                finding.needs_own_limit = true;
                if context.lifecycle == Lifecycle::Creating {
                    finding.set_fix(advise_own_limit(scene, server, &reason, limit));
                    finding.remarks.push(ViolationRemark::Detail(format!("it gets no default, because {reason}")));
                }
            }
            if let Some((limit, _)) = rule.choose_limit_from_request_or_default(server, default_limit)
                && may_new_limit_be_too_small_for_data(scene, server, limit)
            {
                finding = finding.with_risk_of_advice(
                    "a server whose used_memory is above its first limit is killed at every start",
                );
            }
            findings.push(finding);
        }
        for container in workload.containers.iter().filter(|container| lacks_limit(context, container)) {
            let has_unread_script = has_redis_image_and_unread_script(scene, container);
            let message = if has_unread_script {
                "has a Redis image and a start script that Plimsoll can't read, and no memory limit"
            } else if is_likely_server_of_unknown_image(scene, container) {
                "looks like a Redis server of an unknown image, and has no memory limit"
            } else {
                continue;
            };
            let message = ViolationMessage::with_container_as_subject(&container.name, message);
            let amount =
                format!("{}, and above any maxmemory that it has", context.derivation.describe_recommended_limit());
            let fix = match self.choose_limit_from_request_or_default(container, None) {
                Some((bytes, text)) if has_unread_script && self.given.is_some() => {
                    let required = RequiredLimit { bytes: 0, reason: String::new(), maxmemory: 0 };
                    self.fix_by_setting_memory_limit(context, workload, container, bytes, text, required)
                }
                _ => advise_choosing_limit(amount, None),
            };
            let mut finding = Self::report(workload, container, message, fix);
            finding.needs_own_limit = true;
            finding.is_never_denied = has_unread_script && runs_without_limit(context, container);
            findings.push(finding);
        }
    }

    fn report(workload: &Workload, container: &Container, message: ViolationMessage, fix: Fix) -> Finding {
        Self::finding(workload, &container.name, workload.place(container.at.join("resources")), message)
            .with_consequence("it can use up the memory of its node")
            .with_fix(fix)
            .with_gap_to_allowed_value(1.0)
    }

    /// Returns the reason why a server that is being created can't get the default, and the limit that it would get.
    fn find_reason_against_default(&self, scene: &Scene, server: &Container) -> Option<(OwnLimitReason, u64)> {
        let context = scene.context();
        let is_created = context.lifecycle == Lifecycle::Creating || context.data_holder.is_some();
        let maxmemory = &server.config.as_ref()?.maxmemory;
        if !is_created || self.given.is_some() || maxmemory.is_unknown() {
            return None;
        }
        let default = self.default.map(QuantityParam::bytes).or(scene.default_memory_limit())?;
        let (chosen, _) = self.choose_limit_from_request_or_default(server, Some(default))?;
        let limit = match maxmemory.value().map_or(0, |setting| setting.value) {
            0 => self.raise_limit_for_buffers(scene, server, chosen),
            bytes => chosen.max(context.derivation.smallest_limit_for_server(scene.workload(), server, bytes)),
        };
        if limit >= IMPLAUSIBLE_LIMIT_BYTES {
            return None;
        }
        Some((find_own_limit_reason(scene, server, limit)?, limit))
    }
}

fn lacks_limit(context: &Context, container: &Container) -> bool {
    let memory = &container.memory;
    // An owned limit is restored even if the LimitRanges are unreadable, because none of them gave a default
    // limit when Plimsoll set it.
    let is_hidden = memory.default_unseen.is_some() && !context.owned.contains(&container.name, LIMIT_PATH);
    memory.most_bytes().is_none() && memory.malformed_limit().is_none() && !is_hidden
}

/// Returns false while a missing ConfigMap may still show what the container runs.
fn is_likely_server_of_unknown_image(scene: &Scene, container: &Container) -> bool {
    container.role == Role::Unknown
        && scene.depends_on_unknown_image(container)
        && has_sign_of_server(scene.container_json(container))
        && !container.find_unread_source_of_maxmemory().is_some_and(Needs::is_object)
}

/// Beside a known server, or as an init container, such a container is more likely a helper.
fn has_redis_image_and_unread_script(scene: &Scene, container: &Container) -> bool {
    let workload = scene.workload();
    container.role == Role::Unknown
        && is_known_server_or_sentinel_image(&container.image)
        && workload.servers().next().is_none()
        && container.at.is_within(&workload.template.join("spec/containers"))
        && !container.find_unread_source_of_maxmemory().is_some_and(Needs::is_object)
}

/// Returns true for an update of a container that is not known to have had a limit.
fn runs_without_limit(context: &Context, container: &Container) -> bool {
    let mut before = context.old.iter().flat_map(|old| &old.containers);
    context.door == Door::Admission
        && context.lifecycle == Lifecycle::MayHoldData
        && context.data_holder.is_none()
        && !before.any(|before| before.name == container.name && before.memory.most_bytes().is_some())
}

/// Returns the advice for a new server that does not get `limit`.
fn advise_own_limit(scene: &Scene, server: &Container, reason: &OwnLimitReason, limit: u64) -> Fix {
    let derivation = scene.context().derivation;
    if let OwnLimitReason::MasterTooLarge { limit, .. } = reason {
        return advise_choosing_limit(format!("{} or more", size::format_quantity(*limit)), Some(*limit));
    }
    let amount = format!("{}: {}", derivation.describe_recommended_limit(), derivation.example());
    // The example of 1Gi must not undercut the server's request or its maxmemory.
    let bytes = (limit > (1 << 30)).then_some(limit);
    let mut options = vec![AdviceOption::Decision(Decision::ChooseLimit { amount, bytes, is_first: false })];
    if *reason == OwnLimitReason::WakesEviction {
        if let Some(bytes) = derivation.maxmemory_for(scene.workload(), server, limit) {
            let maxmemory = size::format_redis_size(bytes);
            options.push(AdviceOption::from_decision_text(format!(
                "set the size at which it may evict, such as `maxmemory {maxmemory}`"
            )));
        }
        options.push(AdviceOption::from_decision_text(format!("annotate it with `{PURPOSE}: cache` if it is one")));
    }
    Fix::manual_from_options(options)
}

/// Decides if adding the memory limit is a safe fix. Besides the usual cases, it is safe if the user removes a limit
/// that they took over from Plimsoll, and the new limit is no lower.
fn decide_safety_of_adding_limit(context: &Context, server: &Container, limit: u64) -> Applicability {
    if context.owned.is_waiting(&server.name, LIMIT_PATH)
        && memory_limit_before_update(context, server).is_some_and(|before| before <= limit)
    {
        return Applicability::Safe;
    }
    context.safe_on_create(&server.name, LIMIT_PATH)
}

/// Returns true if `limit` is an owned limit that derives the server's maxmemory, to the MiB, or more. The limit must not
/// change when the user takes that maxmemory over, or when a new release sizes limits differently.
fn does_owned_limit_hold_maxmemory(context: &Context, workload: &Workload, server: &Container, limit: u64) -> bool {
    let Some(maxmemory) = server.config.as_ref().and_then(|config| config.maxmemory.value()) else { return false };
    context.owned.contains(&server.name, LIMIT_PATH)
        && memory_limit_before_update(context, server) == Some(limit)
        && maxmemory.value <= context.derivation.ratio.of(limit)
        && context.derivation.maxmemory_for(workload, server, limit) >= Some(maxmemory.value >> 20 << 20)
}

/// Returns the bytes that the Pod's own request leaves for `server`; `None` without one, or if another fix shares it.
fn find_share_of_pod_request(workload: &Workload, server: &Container) -> Option<u64> {
    let request = workload.pod_memory.request.as_ref()?;
    (workload.redis_containers().count() == 1)
        .then(|| request.bytes.saturating_sub(workload.request_bytes_beside(server)))
}

/// Adds the Pod-level request to a fix that gives `server` this limit. A container without a request asks for its
/// limit, and Kubernetes refuses a Pod that requests less than its containers.
fn with_room_in_pod_request(fix: Fix, workload: &Workload, server: &Container, limit: u64) -> Fix {
    let share = find_share_of_pod_request(workload, server);
    if server.memory.request.is_some() || share.is_none_or(|share| share >= limit) {
        return fix;
    }
    let request = Quantity::of_bytes(workload.request_bytes_beside(server).saturating_add(limit)).to_string();
    let at = workload.template.join("spec/resources/requests/memory");
    fix.with_step(AdviceStep::set_workload_field(at, request.as_str())).with_replaces_user_value(true)
}

/// Returns a suffix for the advice if Pod-level resources or a memory-backed volume also need memory. The user must
/// then choose the limit.
fn describe_extra_memory_requirement(workload: &Workload, server: &Container) -> Option<&'static str> {
    if !workload.pod_memory.is_unset() && find_share_of_pod_request(workload, server).is_none() {
        return Some(", and the Pod's own request to no less than its containers ask for");
    }
    let saves = server.config.as_ref().is_some_and(|config| config.persistence.value() != Some(&Persistence::None));
    if saves && server.storage.as_ref().is_some_and(Storage::is_in_memory) {
        return Some(" and what its data files take: their volume is in memory");
    }
    None
}

/// The smallest memory limit that a server's maxmemory, its measured data or its output buffers allow.
struct RequiredLimit {
    bytes: u64,
    /// The reason for the limit, such as `maxmemory 768mb needs 1024Mi`.
    reason: String,
    /// The server's configured maxmemory; 0 if it has none.
    maxmemory: u64,
}

impl MemoryLimitMissing {
    /// Returns the fix or advice that gives `server` its first memory limit. The limit is never below the memory that
    /// the configuration may use, since the server would be OOMKilled.
    fn suggest_memory_limit(&self, scene: &Scene, server: &Container, default_limit: Option<u64>) -> Fix {
        let (context, workload) = (scene.context(), scene.workload());
        let limit_guideline = context.derivation.describe_recommended_limit();
        let maxmemory = server.config.as_ref().map(|config| &config.maxmemory);
        if let Some(needs) = maxmemory.and_then(|maxmemory| maxmemory.needs()) {
            let mut advice =
                advise_choosing_limit(format!("{limit_guideline}, and above any maxmemory that it has"), None);
            advice.needs = Some(needs.clone());
            return advice;
        }
        let maxmemory = maxmemory.and_then(|maxmemory| maxmemory.value()).map_or(0, |setting| setting.value);
        let needed =
            if maxmemory > 0 { context.derivation.smallest_limit_for_server(workload, server, maxmemory) } else { 0 };
        let needed_reason = format!(
            "maxmemory {} needs {}",
            size::format_maxmemory_as_configured(server, maxmemory),
            size::format_quantity(needed)
        );
        let (needed, needed_reason) = match estimate_limit_from_used_memory(scene, server) {
            // The measured data size is used only without a maxmemory, which is the better guide because it bounds the
            // data.
            Some(measured) if maxmemory == 0 && self.given.is_none() => (measured.bytes, measured.reason),
            _ => (needed, needed_reason),
        };
        if let Some(request) = &server.memory.request
            && needed == 0
            && self.given.is_none()
            && may_hold_more_than_request(scene, server)
        {
            return if request.bytes > 1 << 30 {
                advise_choosing_limit(format!("{limit_guideline}, and no less than its request"), Some(request.bytes))
            } else {
                advise_choosing_limit_with_example(context)
            };
        }
        let Some((bytes, text)) = self
            .choose_limit_from_request_or_default(server, default_limit)
            .filter(|_| needed < IMPLAUSIBLE_LIMIT_BYTES)
        else {
            return match needed {
                0 => advise_choosing_limit_with_example(context),
                1..IMPLAUSIBLE_LIMIT_BYTES if maxmemory > 0 => {
                    suggest_limit_for_maxmemory(context, workload, server, maxmemory)
                }
                _ => advise_choosing_limit(
                    format!("{} or more: {needed_reason}", size::format_quantity(needed)),
                    Some(needed),
                ),
            };
        };
        if needed == 0 && context.derivation.maxmemory(bytes).is_none() {
            return Fix::display(&format!(
                "set the memory limit and the request to {limit_guideline}: {text} is too small for a server"
            ));
        }
        let mut required = RequiredLimit { bytes: needed, reason: needed_reason, maxmemory };
        if needed == 0 {
            required.bytes = self.raise_limit_for_buffers(scene, server, bytes);
            required.reason = format!("its output buffers need {}", size::format_quantity(required.bytes));
        }
        self.fix_by_setting_memory_limit(context, workload, server, bytes, text, required)
    }

    /// Raises `chosen` until it holds the owner's output buffers beside the derived maxmemory. A size that the server
    /// already runs with, or that a command gave it, stays.
    fn raise_limit_for_buffers(&self, scene: &Scene, server: &Container, chosen: u64) -> u64 {
        let context = scene.context();
        let is_settled = self.given.is_some()
            || context.owned.contains(&server.name, LIMIT_PATH)
            || context.owned.is_waiting(&server.name, LIMIT_PATH);
        if is_settled || context.derivation.maxmemory(chosen).is_none() {
            return chosen;
        }
        Sizing::for_server(context.derivation, scene.workload(), server).limit(Need::Data(0), chosen)
    }

    /// Returns the fix that sets the memory limit to the chosen size, or to the required size if that is higher. The
    /// fix is manual if Pod-level resources or a memory-backed volume also need memory.
    fn fix_by_setting_memory_limit(
        &self,
        context: &Context,
        workload: &Workload,
        server: &Container,
        chosen_bytes: u64,
        chosen_text: String,
        required: RequiredLimit,
    ) -> Fix {
        let RequiredLimit { bytes: needed, reason: needed_reason, maxmemory } = required;
        let needed = if does_owned_limit_hold_maxmemory(context, workload, server, chosen_bytes) {
            chosen_bytes
        } else {
            needed
        };
        let is_short = needed > chosen_bytes;
        let (limit_text, reason) = if is_short {
            (size::format_quantity(needed), format!(" ({needed_reason})"))
        } else {
            (chosen_text, String::new())
        };
        if let Some(suffix) = describe_extra_memory_requirement(workload, server) {
            return advise_choosing_limit(format!("{limit_text}{reason}{suffix}"), Some(chosen_bytes.max(needed)));
        }
        let applicability = decide_safety_of_adding_limit(context, server, chosen_bytes.max(needed));
        let set = |kind: &str| {
            AdviceStep::set_workload_field(server.at.join(&format!("resources/{kind}/memory")), limit_text.as_str())
        };
        // Another rule then raises the request, so that a quota without room for it can't cost the server its limit.
        let leaves_request = !is_short && (self.given.is_none() || context.owned.contains(&server.name, LIMIT_PATH));
        let sets_request = match &server.memory.request {
            _ if !workload.pod_memory.is_unset() => false,
            // Raise the request too. Otherwise the new limit would itself cause a request below the limit.
            Some(request) => request.bytes > 0 && request.bytes < chosen_bytes.max(needed) && !leaves_request,
            None => self.given.is_some(),
        };
        let mut advice = if sets_request {
            let fix = Fix::new(applicability, &format!("set the memory limit and the request to {limit_text}"));
            fix.with_step(set("limits"))
                .with_step(set("requests"))
                .with_replaces_user_value(server.memory.request.is_some())
        } else {
            let fix = Fix::new(applicability, &format!("set the memory limit to {limit_text}"));
            with_room_in_pod_request(fix.with_step(set("limits")), workload, server, chosen_bytes.max(needed))
        };
        if is_short {
            advice = advice.with_remark(ViolationRemark::Reason(needed_reason));
            // A missing request defaults to the limit, unless a LimitRange gives one.
            let request = server.memory.request.as_ref().map(|request| request.bytes).or(server.memory.default_request);
            if sets_request || request.is_none() {
                advice = advice.with_remark(ViolationRemark::AddedMemoryRequest {
                    bytes: needed.saturating_sub(request.unwrap_or(0)),
                    pods: workload.replicas.value().copied(),
                });
            }
        }
        if server.memory.request.is_some() && !context.owned.contains(&server.name, LIMIT_PATH) {
            advice = advice.with_remark(ViolationRemark::Cost(FixSideEffect::CapsMemory));
        }
        let is_default =
            server.memory.request.is_none() && workload.pod_memory.is_unset() && self.given.is_none() && !is_short;
        if is_default && context.lifecycle == Lifecycle::Creating {
            let derived = context.derivation.maxmemory_for(workload, server, chosen_bytes).unwrap_or_default();
            let holds = if maxmemory > 0 { maxmemory } else { derived };
            advice = advice.with_remark(ViolationRemark::Cost(FixSideEffect::DefaultLimit {
                limit: chosen_bytes,
                data_capacity: holds,
            }));
        }
        advice
    }

    /// Returns the memory size that the user has specified, in bytes and as text: the request, or else a default. The
    /// value of `fix --memory` replaces the default and a smaller request.
    fn choose_limit_from_request_or_default(
        &self,
        server: &Container,
        default_limit: Option<u64>,
    ) -> Option<(u64, String)> {
        if server.memory.malformed_request().is_some() {
            return None;
        }
        let request = server.memory.request.as_ref();
        match request.filter(|request| request.bytes > 0 && request.bytes >= self.given.unwrap_or(0)) {
            Some(request) if self.given.is_none() && request.bytes < self.floor => {
                Some((self.floor, size::format_quantity(self.floor)))
            }
            Some(request) => Some((request.bytes, request.text.clone())),
            None => match self.given {
                Some(bytes) => Some((bytes, Quantity::of_bytes(bytes).to_string())),
                None => self
                    .default
                    .map(QuantityParam::bytes)
                    .or(default_limit)
                    .map(|bytes| bytes.max(self.floor))
                    .map(|bytes| (bytes, size::format_quantity(bytes))),
            },
        }
    }
}

fn advise_choosing_limit_with_example(context: &Context) -> Fix {
    let derivation = context.derivation;
    let amount = format!("{}: {}", derivation.describe_recommended_limit(), derivation.example());
    Decision::ChooseLimit { amount, bytes: None, is_first: true }.into()
}

fn suggest_limit_for_maxmemory(context: &Context, workload: &Workload, server: &Container, maxmemory: u64) -> Fix {
    let limit = size::format_quantity(context.derivation.smallest_limit_for_server(workload, server, maxmemory));
    let reason = format!("maxmemory {} needs {limit}", size::format_maxmemory_as_configured(server, maxmemory));
    AdviceStep::Memory(limit).suggest_with_note(reason).into()
}

fn advise_choosing_limit(amount: String, bytes: Option<u64>) -> Fix {
    Decision::ChooseLimit { amount, bytes, is_first: false }.into()
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::memory_limit_missing::MemoryLimitMissing;
    use crate::rules::testing::{finds, fixes, passes, shows};

    #[test]
    fn takes_the_request_for_a_limit() {
        fixes::<MemoryLimitMissing>(
            "resources: {requests: {memory: 700Mi}}",
            "resources: {requests: {memory: 700Mi}, limits: {memory: 700Mi}}",
        );
    }

    #[test]
    fn the_fix_is_manual_if_data_files_are_on_a_memory_volume() {
        let pod = |arguments: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{volumes: [{{name: d, emptyDir: {{medium: Memory}}}}], \
                 containers: [{{name: redis, image: 'redis:8.2', args: [{arguments}], volumeMounts: [{{name: d, mountPath: /data}}], \
                 resources: {{requests: {{memory: 700Mi}}}}}}]}}}}"
            )
        };
        shows::<MemoryLimitMissing>(&pod("--maxmemory, 500mb"));
        finds::<MemoryLimitMissing>(&pod("--maxmemory, 500mb, --save, ''"), "without a memory limit");
    }

    #[test]
    fn the_added_limit_fits_the_configured_maxmemory() {
        for (maxmemory, request, limit) in
            [("2gb", "256Mi", "2731Mi"), ("30mb", "40Mi", "45Mi"), ("192mb", "256Mi", "256Mi")]
        {
            let container = |request: &str, limits: &str| {
                format!("{{args: [--maxmemory, {maxmemory}], resources: {{requests: {{memory: {request}}}{limits}}}}}")
            };
            let fixed = container(limit, &format!(", limits: {{memory: {limit}}}"));
            fixes::<MemoryLimitMissing>(&container(request, ""), &fixed);
        }
    }

    #[test]
    fn the_fix_is_manual_if_maxmemory_is_unknown() {
        shows::<MemoryLimitMissing>(
            "{args: [/conf/redis.conf], resources: {requests: {memory: 1Gi}}, volumeMounts: [{name: conf, mountPath: /conf}]}",
        );
        shows::<MemoryLimitMissing>("{args: [--maxmemory, 9999999tb], resources: {requests: {memory: 1Gi}}}");
    }

    #[test]
    fn a_pod_level_limit_passes_and_a_pod_level_request_does_not() {
        let pod = |resources: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{resources: {resources}, \
                 containers: [{{name: redis, image: 'redis:8.2', resources: {{requests: {{memory: 1Gi}}}}}}]}}}}"
            )
        };
        passes::<MemoryLimitMissing>(&pod("{limits: {memory: 2Gi}}"));
        finds::<MemoryLimitMissing>(&pod("{requests: {memory: 1Gi}}"), "without a memory limit");
    }

    #[test]
    fn a_malformed_quantity_does_not_count_as_missing() {
        passes::<MemoryLimitMissing>("resources: {limits: {memory: 1GB}}");
        shows::<MemoryLimitMissing>("resources: {requests: {memory: 1GB}}");
    }

    #[test]
    fn the_fix_is_manual_without_a_usable_request() {
        shows::<MemoryLimitMissing>("resources: {}");
        shows::<MemoryLimitMissing>("resources: {requests: {memory: '0'}}");
        shows::<MemoryLimitMissing>("resources: {requests: {memory: 10Mi}}");
    }

    #[test]
    fn passes_a_default_limit_from_a_limit_range() {
        passes::<MemoryLimitMissing>(
            "resources: {}\n---\n{apiVersion: v1, kind: LimitRange, metadata: {name: all, namespace: shop}, \
             spec: {limits: [{type: Container, default: {memory: 1Gi}}]}}",
        );
    }

    #[test]
    fn requires_a_memory_limit_not_a_cpu_limit() {
        passes::<MemoryLimitMissing>("resources: {limits: {memory: 1Gi}}");
        finds::<MemoryLimitMissing>("{resources: {limits: {cpu: 1}}}", "without a memory limit");
    }
}
