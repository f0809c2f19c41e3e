//! The rule for a Redis server without maxmemory.

use super::memory_limit_missing::MemoryLimitMissing;
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::directive::DirectiveValue;
use crate::rules::advice::remedy::{Decision, Suggestion};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::{Context, Lifecycle};
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{FixSafety, SettingGroup, Stage};
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::live_check::estimate_limit_from_used_memory;
use crate::rules::define::profile::{MUTATE_OR_DENY, MUTATE_OR_WARN, Profiles};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::define::same_cause::SameCause;
use crate::rules::finding::cost::FixSideEffect;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::remark::ViolationRemark;
use crate::rules::finding::{ConfigLoadEffect, Finding, ViolationMessage};
use crate::rules::maxmemory::limit::{Need, Sizing};
use crate::rules::maxmemory::reserved::ReservedMemory;
use crate::rules::maxmemory::size;
use crate::rules::maxmemory::unwritten_limit::may_hold_more_than_request;
use crate::rules::scene::Scene;
use crate::workload::{Container, Fact, FactName, Topology, Workload, Wrong};

rule! {
    /// A Redis server has no maxmemory
    ///
    /// ## What it checks
    /// The rule reports a server whose maxmemory is unset or 0. It looks in the arguments, the environment, redis.conf and its
    /// includes, and a chart's start script. A value that only some roles get, such as the master, counts only for those.
    ///
    /// ## Why it matters
    /// Without maxmemory Redis never evicts and never refuses a write: it grows into its memory limit and is killed
    /// (OOMKilled), and what was not saved is gone.
    ///
    /// maxmemory limits only the data. A snapshot under heavy writes can still run out of memory, and the fix estimates that write
    /// rate within a factor of two. `burst-exceeds-headroom` covers slow readers. No rule predicts fragmentation.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--appendonly, "no"]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--appendonly, "no", --maxmemory, 768mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None. The policy's `spec.maxmemory.derive` decides the value:
    ///
    /// - `resilient`, which the profiles `bounded` and `resilient` use: (limit - 12Mi) / 2.1, or / 1.6 for a server that never forks.
    /// - `ratio`: the share `spec.maxmemory.ratio` of the limit, 0.75 by default.
    /// - `headroom`: less than that share if the server takes snapshots or has replicas, to leave room for `writesPerSecond`.
    ///
    /// ## Fix safety
    /// The fix writes that value, in whole MiB, where it takes effect. This is safe for a new workload. It is unsafe for a running
    /// server, which may then evict keys or refuse writes. A running server gets it only if it has had a maxmemory before, or
    /// if the policy's `spec.maxmemory.existing` allows it.
    ///
    /// A server whose configuration can't be read gets no finding and no fix. The exception is a new Valkey of the official image
    /// whose only unread source is `VALKEY_EXTRA_FLAGS`. The webhook writes its maxmemory into `args`, so one in that variable wins.
    ///
    /// An OpsTree resource with `maxMemoryPercentOfLimit` gets that share of its limit, but at most `spec.maxmemory.ratio`.
    ///
    /// There is no fix for a limit below 32 MiB, or if the server shares a limit of the whole Pod (`spec.resources`) with
    /// containers that have none of their own.
    ///
    /// The replication backlog and empty databases count toward maxmemory. If they would take more than half of it, a new server gets no
    /// fix, and the finding names a limit that is high enough. A server that may hold data, or has no known replica, gets the fix with a warning.
    ///
    /// ## Sources
    /// redis.conf, "maxmemory"; alphagov/govuk-helm-charts#2870; OT-CONTAINER-KIT/redis-operator#769.
    pub(crate) struct MaxmemoryMissing = RuleInfo {
        id: "maxmemory-missing",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(MUTATE_OR_WARN).production(MUTATE_OR_DENY),
        stage: Some(Stage::Maxmemory),
        adds_directive: Some("maxmemory"),
        settings: Some(SettingGroup::MaxmemoryDirective),
        harm: Some(Harm::OomKill),
        input: Some(RequiredRuleInput::Fact(FactName::MaxmemoryBytes)),
        same_cause: Some(SameCause::AsInContainer(MemoryLimitMissing::INFO.id)),
        in_values: Some(advise_on_helm_values),
        follows_resources: true,
        is_essential: true,
    }
}

impl SceneRule for MaxmemoryMissing {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let (context, workload) = (scene.context(), scene.workload());
        for server in workload.servers() {
            let Some(config) = &server.config else { continue };
            let place = match &config.maxmemory {
                Fact::Set(setting) if setting.value > 0 => {
                    findings.extend(Self::bound_without_operator_gate(scene, server));
                    continue;
                }
                Fact::Set(setting) => setting.origin.clone(),
                Fact::Unset => workload.place(server.at.clone()),
                // The engine reports the missing input separately.
                Fact::Unknown(_) => {
                    findings.extend(Self::bound_before_unread_flags(scene, server));
                    findings.extend(Self::bound_without_operator_gate(scene, server));
                    continue;
                }
            };
            let is_zero = !config.maxmemory.is_unset();
            let zero = if is_zero { " (0 is unlimited)" } else { "" };
            let message = match describe_outdated_owned_maxmemory(context, server) {
                Some(outdated) if !is_zero => outdated,
                _ => ViolationMessage::with_container_as_subject(
                    &server.name,
                    format!("runs a Redis server without maxmemory{zero}"),
                ),
            };
            let fix = suggest_derived_maxmemory(scene, server);
            let mut finding = Self::finding(workload, &server.name, place, message)
                .with_consequence("it can be OOMKilled as its data grows")
                .with_fix(fix)
                .with_gap_to_allowed_value(1.0);
            finding.when_loaded = is_zero.then_some(ConfigLoadEffect::OutgrowsLimit);
            findings.push(finding);
        }
    }
}

impl MaxmemoryMissing {
    /// Gives a new server a maxmemory that its unread flags override if they have one.
    fn bound_before_unread_flags(scene: &Scene, server: &Container) -> Option<Finding> {
        let (context, workload) = (scene.context(), scene.workload());
        let variable = server.config.as_ref()?.later_flags?;
        server.memory.limit_bytes()?;
        if context.door != Door::Admission
            || context.lifecycle != Lifecycle::Creating
            || !server.has_place_beside_unread_maxmemory()
        {
            return None;
        }
        let message = ViolationMessage::with_container_as_subject(
            &server.name,
            format!("has no maxmemory unless {variable} sets one"),
        );
        let fix = suggest_derived_maxmemory(scene, server).with_remark(ViolationRemark::FixAssumption(format!(
            "assuming that {variable} sets none; one in there wins"
        )));
        let mut finding =
            Self::finding(workload, &server.name, workload.place(server.at.clone()), message).with_fix(fix);
        finding.is_never_denied = true;
        Some(finding)
    }

    /// Gives a server the maxmemory or the share of its limit that its resource asks for, and the operator ignores by
    /// default.
    fn bound_without_operator_gate(scene: &Scene, server: &Container) -> Option<Finding> {
        let (context, workload) = (scene.context(), scene.workload());
        let may_write =
            context.lifecycle == Lifecycle::Creating || context.owned.contains(&server.name, size::MAXMEMORY);
        if context.door != Door::Admission || !may_write {
            return None;
        }
        let fix = if let Some(bytes) = scene.find_maxmemory_in_gated_file() {
            let value = DirectiveValue::from(size::format_redis_size(bytes)).because("as in your file".to_owned());
            Fix::for_setting_directive(context, server, size::MAXMEMORY, value, Vec::new())
        } else if context.derivation.asked_share().is_some() && scene.has_maxmemory_only_by_operator_gate() {
            suggest_derived_maxmemory(scene, server)
        } else {
            return None;
        };
        let message = ViolationMessage::with_container_as_subject(
            &server.name,
            "has no maxmemory unless the operator's feature gate is on".to_owned(),
        );
        let mut finding =
            Self::finding(workload, &server.name, workload.place(server.at.clone()), message).with_fix(fix);
        finding.is_never_denied = true;
        Some(finding)
    }
}

/// Returns the message for an owned maxmemory that was derived from an earlier memory limit. A rollout removes that
/// value in order to derive it again.
fn describe_outdated_owned_maxmemory(context: &Context, server: &Container) -> Option<ViolationMessage> {
    let owned = context.owned.maxmemory(&server.name)?;
    let is_outdated =
        context.owned.contains(&server.name, size::MAXMEMORY) && server.memory.limit_bytes()? != owned.limit_bytes;
    let (maxmemory, limit) = (size::format_redis_size(owned.bytes), size::format_quantity(owned.limit_bytes));
    is_outdated.then(|| {
        ViolationMessage::with_container_label(&server.name, format!("maxmemory {maxmemory} was for the limit {limit}"))
    })
}

fn suggest_derived_maxmemory(scene: &Scene, server: &Container) -> Fix {
    let (context, workload) = (scene.context(), scene.workload());
    let Some((limit, text)) = server.memory.limit_bytes().zip(server.memory.limit_text()) else {
        let measured = estimate_limit_from_used_memory(scene, server);
        let request = server.memory.request.as_ref().filter(|request| {
            context.derivation.maxmemory(request.bytes).is_some()
                && (measured.is_some() || !may_hold_more_than_request(scene, server))
        });
        let example = request.map_or_else(
            || context.derivation.example(),
            |request| context.derivation.example_for(request.bytes, &request.text),
        );
        let example = match measured {
            Some(needed) if request.is_none_or(|request| request.bytes < needed.bytes) => {
                format!(
                    "{}, and {}",
                    needed.reason,
                    context.derivation.example_for(needed.bytes, &size::format_quantity(needed.bytes))
                )
            }
            _ => example,
        };
        return advise_fixing_memory_limit_first(workload, server, &example).into();
    };
    let Some(bytes) = context.maxmemory_for(workload, server, limit) else {
        let explanation = format!(": {text} leaves no room for a data set, {}", context.derivation.example());
        return Decision::ChangeLimit { verb: "raise", explanation }.into();
    };
    let reasons = context.derivation.explain_derived_maxmemory(workload, server, bytes, &text);
    let value = DirectiveValue::from(size::format_redis_size(bytes)).derived(text, context.derivation.name());
    let fix = Fix::for_setting_directive(context, server, size::MAXMEMORY, value, reasons);
    let reserved = ReservedMemory::for_server(workload, server);
    if reserved.lowest_maxmemory() <= bytes {
        return fix;
    }
    let needed_limit =
        Sizing::for_server(context.derivation, workload, server).limit(Need::Data(reserved.lowest_maxmemory()), 0);
    let is_refused = context.lifecycle == Lifecycle::Creating
        && !context.owned.contains(&server.name, size::MAXMEMORY)
        && (has_replicas(scene) || reserved.without_backlog().lowest_maxmemory() > bytes);
    if is_refused {
        let reason =
            format!("the present limit gives maxmemory {}, and {reserved} of that", size::format_redis_size(bytes));
        let mut steps = vec![AdviceStep::Memory(size::format_quantity(needed_limit))];
        // The webhook adds the maxmemory itself once the limit is enough.
        if context.door != Door::Admission {
            let bytes = context.derivation.maxmemory_for(workload, server, needed_limit);
            steps.extend(bytes.map(|bytes| AdviceStep::set_directive(size::MAXMEMORY, size::format_redis_size(bytes))));
        }
        let advice = Suggestion::new(steps).with_note("that leaves half of maxmemory for data");
        return Fix::from(advice).with_remark(ViolationRemark::Detail(reason));
    }
    fix.with_remark(ViolationRemark::Cost(FixSideEffect::LeavesLittleForData { reserved, needed_limit }))
}

/// Only a server with a replica keeps a backlog. A Cluster needs three masters first.
fn has_replicas(scene: &Scene) -> bool {
    match scene.workload().topology {
        Topology::Replication | Topology::Sentinel => true,
        Topology::Cluster => scene.workload().replicas.value() >= Some(&6),
        Topology::Standalone | Topology::Unknown => false,
    }
}

/// Returns the change to the memory limit that the user must make before a maxmemory can be derived.
fn advise_fixing_memory_limit_first(workload: &Workload, server: &Container, maxmemory_example: &str) -> Decision {
    if let Some(pod) = &server.memory.pod_limit {
        let limit = &pod.amount.text;
        return Decision::Other(format!(
            "first give each container a memory limit, since they share the Pod's {limit}: {maxmemory_example}"
        ));
    }
    if server.memory.default_unseen.is_some() {
        let explanation = format!(" (a LimitRange may set one, but none was read): {maxmemory_example}");
        return Decision::ChangeLimit { verb: "set", explanation };
    }
    let mut malformed = server.memory.malformed.iter().chain(&workload.pod_memory.malformed);
    let verb = match malformed.find(|malformed| malformed.is_limit).map(|limit| limit.wrong) {
        Some(Wrong::Open) => "replace the placeholder in",
        Some(_) => "correct",
        None => "set",
    };
    Decision::ChangeLimit { verb, explanation: format!(": {maxmemory_example}") }
}

/// Returns advice that names the Helm values which fix the finding.
fn advise_on_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let (context, server) = (chart.context, chart.container);
    let limit = server.memory.limit_bytes();
    let Some(bytes) = limit.and_then(|limit| context.maxmemory_for(chart.workload, server, limit)) else {
        return chart.translate_own_suggestions_to_helm_advice();
    };
    if chart.fix.edits.is_empty() && ReservedMemory::for_server(chart.workload, server).lowest_maxmemory() > bytes {
        return chart.translate_own_suggestions_to_helm_advice();
    }
    if chart.context.derivation.is_resilient() && !chart.fix.edits.is_empty() {
        return chart.translate_fix_to_helm_advice(); // Only the fix accounts for replicas in other workloads.
    }
    chart
        .translate_suggestion_to_helm_advice(AdviceStep::set_directive(size::MAXMEMORY, size::format_redis_size(bytes)))
        .or_else(|| chart.note_if_chart_cannot_set_directive(size::MAXMEMORY))
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::maxmemory_missing::MaxmemoryMissing;
    use crate::rules::testing::{finds, fixes, passes, shows};

    #[test]
    fn derives_from_the_limit() {
        fixes::<MaxmemoryMissing>(
            "{args: [--appendonly, 'no'], resources: {limits: {memory: 1Gi}}}",
            "{args: [--appendonly, 'no', --maxmemory, 768mb], resources: {limits: {memory: 1Gi}}}",
        );
    }

    #[test]
    fn zero_is_unlimited() {
        finds::<MaxmemoryMissing>("{args: [--maxmemory, '0'], resources: {limits: {memory: 1Gi}}}", "0 is unlimited");
    }

    #[test]
    fn passes_any_maxmemory_that_the_user_set() {
        passes::<MaxmemoryMissing>("{args: [--maxmemory, 100mb], resources: {limits: {memory: 1Gi}}}");
    }

    #[test]
    fn derives_from_the_pod_limit_minus_other_containers() {
        let pod = |args: &str, exporter: &str| {
            format!(
                "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{resources: {{limits: {{memory: 2Gi}}}}, containers: [\
                 {{name: redis, image: 'redis:8.2'{args}}}, {{name: other, image: busybox, resources: {exporter}}}]}}}}"
            )
        };
        let limited = "{limits: {memory: 1Gi}}";
        fixes::<MaxmemoryMissing>(&pod("", limited), &pod(", args: [--maxmemory, 768mb]", limited));
        shows::<MaxmemoryMissing>(&pod("", "{}"));
    }

    #[test]
    fn derives_nothing_without_a_limit_or_from_a_tiny_one() {
        shows::<MaxmemoryMissing>("{resources: {}}");
        shows::<MaxmemoryMissing>("{resources: {limits: {memory: 31Mi}}}");
        shows::<MaxmemoryMissing>("{resources: {limits: {memory: 1GB}}}");
    }
}
