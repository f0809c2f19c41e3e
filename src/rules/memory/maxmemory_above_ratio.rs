//! The rule for a maxmemory that takes too large a share of the memory limit.

use super::maxmemory_missing::MaxmemoryMissing;
use crate::rules::advice::directive::DirectiveValue;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{AtResize, FixSafety, SettingGroup, Stage, Strongest};
use crate::rules::define::input::RequiredRuleInput;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{ConfigLoadEffect, Finding, ViolationMessage};
use crate::rules::maxmemory::derivation::{Derivation, DeriveMethod};
use crate::rules::maxmemory::headroom::memory_needed_without_fork;
use crate::rules::maxmemory::size;
use crate::workload::{Container, FactName, Workload};

rule! {
    /// maxmemory leaves too little of the memory limit
    ///
    /// ## What it checks
    /// The rule reports a maxmemory above the policy's share of the memory limit, which is 75% by default. The limit is that of
    /// the container or of the whole Pod (`spec.resources`), whichever is smaller.
    ///
    /// The profiles `bounded` and `resilient` advise less: about 45% of the limit, or about 60% for a server that never forks. A
    /// value between that and 75% is a low finding, and is never denied.
    ///
    /// ## Why it matters
    /// maxmemory counts the data only. Client and replica buffers, fragmentation and the pages that a snapshot copies come
    /// on top. Even an idle server takes 1.1 x maxmemory + 12 MiB when it is full. If that exceeds the limit, the finding is
    /// high, because the server is killed before it evicts a key.
    ///
    /// ## Fails
    /// ```yaml
    /// args: [--maxmemory, 1gb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// args: [--maxmemory, 480mb]
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None. The share is the policy's `spec.maxmemory.ratio`, 0.75 by default.
    ///
    /// ## Fix safety
    /// The fix lowers maxmemory. That is unsafe for a running server, which then evicts keys or refuses writes. It is safe for a
    /// new workload only if the policy sets `spec.maxmemory.override: true`, and then lowers it to the ratio.
    ///
    /// ## Sources
    /// Measured with redis-server 7.0: a full server without a fork takes 1.06 to 1.08 x maxmemory, 12 MB when empty.
    pub(crate) struct MaxmemoryAboveRatio = RuleInfo {
        id: "maxmemory-above-ratio",
        group: "memory",
        severity: Severity::Medium,
        fix: FixSafety::SafeOnCreate,
        profiles: Profiles::all(WARN).production(DENY),
        stage: Some(Stage::Maxmemory),
        // A resize is denied only for a high finding, which means that even an idle, full server exceeds the limit.
        at_resize: AtResize { high: Strongest::Deny, lower: Strongest::Warn },
        settings: Some(SettingGroup::MaxmemoryValue),
        harm: Some(Harm::OomKill),
        input: Some(RequiredRuleInput::Fact(FactName::MaxmemoryBytes)),
        follows_resources: true,
        is_essential: true,
        replaces: &[MaxmemoryMissing::INFO.id],
    }
}

const KILLED: &str = "a full server can be OOMKilled";
const KILLED_UNDER_LOAD: &str = "a full server can be OOMKilled under heavy writes or slow clients";

impl ModelRule for MaxmemoryAboveRatio {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let setting = server.config.as_ref().and_then(|config| config.maxmemory.value());
            let limits = server.memory.most_bytes().zip(server.memory.limit_text());
            let (Some(setting), Some((limit, text))) = (setting, limits) else {
                continue;
            };
            let by_ratio = context.derivation.ratio.of(limit);
            // Plimsoll never lowers an owned maxmemory while the memory limit stays the same.
            let is_owned = context.owned.contains(&server.name, size::MAXMEMORY);
            // The maxmemory of `derive: resilient` is advised, but only the ratio is enforced.
            let resilient = if context.derivation.is_resilient() && !is_owned {
                Derivation { asked_percent: None, ..context.derivation }.maxmemory_for(workload, server, limit)
            } else {
                None
            };
            let allowed = resilient.unwrap_or(by_ratio);
            let maxmemory = setting.value;
            if maxmemory <= allowed || maxmemory == 0 {
                continue;
            }
            let limit_owner = if is_limited_by_pod_level_limit(server) { " of the Pod" } else { "" };
            let is_allowed = maxmemory <= by_ratio;
            let fault = match resilient {
                Some(bytes) => format!(
                    "{} for the limit {text}{limit_owner}: the profile advises {}, and allows {}",
                    if is_allowed { "more than advised" } else { "too high" },
                    size::format_redis_size(bytes),
                    size::format_redis_size(by_ratio)
                ),
                None => format!("above {} of the memory limit {text}{limit_owner}", context.derivation.ratio),
            };
            let maxmemory_text = size::format_maxmemory_as_configured(server, maxmemory);
            let message =
                ViolationMessage::with_container_label(&server.name, format!("maxmemory {maxmemory_text} is {fault}"));
            let (severity, effect) = if memory_needed_without_fork(maxmemory) > limit {
                (Severity::High, KILLED)
            } else if is_allowed {
                (Severity::Low, KILLED_UNDER_LOAD)
            } else {
                (Severity::Medium, KILLED)
            };
            let mut finding = Self::finding(workload, &server.name, setting.origin.clone(), message)
                .with_consequence(effect)
                .with_severity(severity)
                .with_gap_to_allowed_value(fraction_of(maxmemory - allowed, allowed))
                .with_fix(advise_lower_maxmemory(context, workload, server, maxmemory));
            finding.when_loaded = (maxmemory >= limit).then_some(ConfigLoadEffect::OutgrowsLimit);
            finding.is_worse_because_of_replicas = is_allowed;
            finding.is_never_denied = is_allowed;
            if let Some(limit) = server.memory.limit_written() {
                finding = finding.with_related_place(workload.place(limit.at.clone()), "the limit");
            }
            findings.push(finding);
        }
    }
}

fn is_limited_by_pod_level_limit(server: &Container) -> bool {
    let written = server.memory.limit_written();
    let pod = server.memory.pod_limit.as_ref().map(|pod| &pod.amount);
    written.is_some() && written == pod
}

fn advise_lower_maxmemory(context: &Context, workload: &Workload, server: &Container, maxmemory: u64) -> Fix {
    let sufficient_limit =
        size::format_quantity(context.derivation.smallest_limit_for_server(workload, server, maxmemory));
    let limit = server.memory.limit_bytes().zip(server.memory.limit_text());
    let derived =
        limit.and_then(|(limit, text)| Some((context.derivation.maxmemory_for(workload, server, limit)?, text)));
    let Some((bytes, limit)) = derived else {
        return AdviceStep::RaiseLimit(sufficient_limit).into();
    };
    let lower = size::format_redis_size(bytes);
    if context.is_update_of_existing_pod(workload) {
        // The webhook cannot see the effect of `CONFIG SET`, so that command is not advised if the resize would be
        // denied.
        let advice = if Some(memory_needed_without_fork(maxmemory)) > server.memory.most_bytes() {
            format!("resize to {sufficient_limit} or more, or first roll out `maxmemory {lower}` in the Pod template")
        } else {
            format!("resize to {sufficient_limit} or more, or run `CONFIG SET maxmemory {lower}` if its data fits")
        };
        return AdviceOption::from_decision_text(advice).into();
    }
    // `override` takes no more from the owner than the ratio demands.
    let by_ratio = Derivation { method: DeriveMethod::Ratio, ..context.derivation };
    let allowed = server.memory.limit_bytes().and_then(|limit| by_ratio.maxmemory(limit));
    let overriding = allowed.filter(|allowed| context.derivation.override_ && *allowed < maxmemory);
    let value = match overriding {
        Some(allowed) => DirectiveValue::from(size::format_redis_size(allowed)).derived(limit, by_ratio.name()),
        None => DirectiveValue::from(lower).derived(limit, context.derivation.name()),
    };
    let mut suggestion = Fix::for_setting_directive(context, server, size::MAXMEMORY, value, Vec::new());
    if overriding.is_none() {
        suggestion = suggestion.at_most_unsafe();
    }
    suggestion.with_advice_options(vec![
        AdviceStep::LowerMaxmemory(bytes).into(),
        AdviceStep::RaiseLimit(sufficient_limit).into(),
    ])
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::maxmemory_above_ratio::MaxmemoryAboveRatio;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn the_ratio_itself_is_allowed() {
        passes::<MaxmemoryAboveRatio>("{args: [--maxmemory, 768mb], resources: {limits: {memory: 1Gi}}}");
        finds::<MaxmemoryAboveRatio>(
            "{args: [--maxmemory, '805306369'], resources: {limits: {memory: 1Gi}}}",
            "above 0.75 of the memory limit 1Gi",
        );
    }

    #[test]
    fn leaves_a_missing_maxmemory_to_its_own_rule() {
        passes::<MaxmemoryAboveRatio>("{args: [--maxmemory, '0'], resources: {limits: {memory: 1Gi}}}");
        passes::<MaxmemoryAboveRatio>("{args: [--maxmemory, 1gb], resources: {}}");
    }

    #[test]
    fn a_pod_level_limit_applies_to_its_containers() {
        finds::<MaxmemoryAboveRatio>(
            &pod_yaml("{limits: {memory: 1Gi}}", "{}"),
            "maxmemory 1gb is above 0.75 of the memory limit 1Gi of the Pod",
        );
        finds::<MaxmemoryAboveRatio>(&pod_yaml("{limits: {memory: 2Gi}}", "{limits: {memory: 1Gi}}"), "limit 1Gi");
        passes::<MaxmemoryAboveRatio>(&pod_yaml("{limits: {memory: 2Gi}}", "{}"));
    }

    /// Returns a Pod with Pod-level `resources`, whose server has a maxmemory of 1gb.
    fn pod_yaml(resources: &str, server_resources: &str) -> String {
        format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{resources: {resources}, containers: [\
             {{name: redis, image: 'redis:8.2', args: [--maxmemory, 1gb], resources: {server_resources}}}, \
             {{name: other, image: busybox}}]}}}}"
        )
    }
}
