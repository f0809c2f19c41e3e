//! The rule for a memory request or limit that is not a usable Kubernetes quantity.

use crate::kubernetes::Quantity;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{DENY, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::{Malformed, Workload, Wrong};

/// The maximum number of characters of a malformed quantity that a message quotes.
const MAX_QUOTED_CHARS: usize = 32;

rule! {
    /// A memory request or limit is not an amount of memory
    ///
    /// ## What it checks
    /// The rule checks the memory requests and limits of servers, Sentinels and their Pods. Each must be a Kubernetes quantity with
    /// which a container can start, such as `1Gi`, `512Mi` or `1.5G`. The values `1GB` and `1gb` are not quantities, and `512m`
    /// means half a byte. A placeholder that a tool fills in later, such as `${MEMORY}`, is skipped.
    ///
    /// ## Why it matters
    /// The API server refuses an object with an invalid quantity, so the deployment fails. It accepts `512m`, but the container
    /// then can't start.
    ///
    /// ## Fails
    /// ```yaml
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1GB}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// resources: {requests: {memory: 1Gi}, limits: {memory: 1Gi}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice.
    /// Write the intended amount; the message names what is most likely.
    ///
    /// ## Sources
    /// Kubernetes, "Quantity"; 62 texts with the answer of Go's `resource.ParseQuantity`.
    pub(crate) struct MemoryQuantityInvalid = RuleInfo {
        id: "memory-quantity-invalid",
        group: "memory",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(DENY),
        is_fixed_by_other_rules: true,
        harm: Some(Harm::FailedStart),
        chart_topic: Some(ChartTopic::Field),
        follows_resources: true,
        reads_only_resources: true,
        is_essential: true,
    }
}

impl ModelRule for MemoryQuantityInvalid {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for redis in workload.redis_containers() {
            for malformed in
                redis.memory.malformed.iter().filter(|malformed| is_invalid_rather_than_placeholder(malformed))
            {
                let subject = format!("{}/{}", redis.name, limit_or_request_label(malformed));
                let message =
                    ViolationMessage::with_container_label(&redis.name, describe_malformed_quantity(malformed));
                findings.push(report_malformed_quantity(workload, message, &subject, malformed));
            }
        }
        for malformed in
            workload.pod_memory.malformed.iter().filter(|malformed| is_invalid_rather_than_placeholder(malformed))
        {
            let message = format!("the Pod: {}", describe_malformed_quantity(malformed));
            findings.push(report_malformed_quantity(
                workload,
                message.into(),
                limit_or_request_label(malformed),
                malformed,
            ));
        }
    }
}

fn report_malformed_quantity(
    workload: &Workload,
    message: ViolationMessage,
    subject: &str,
    malformed: &Malformed,
) -> Finding {
    let place = workload.place(malformed.at.clone());
    MemoryQuantityInvalid::finding(workload, subject, place, message)
        .with_fix(suggest_corrected_quantity(malformed))
        .with_gap_to_allowed_value(1.0)
}

/// Returns true unless the value is a placeholder such as `${MEMORY}`, which may be valid once it is filled in.
fn is_invalid_rather_than_placeholder(malformed: &Malformed) -> bool {
    malformed.wrong != Wrong::Open
}

fn limit_or_request_label(malformed: &Malformed) -> &'static str {
    if malformed.is_limit { "limit" } else { "request" }
}

fn describe_malformed_quantity(malformed: &Malformed) -> String {
    let shown: String = malformed.text.chars().take(MAX_QUOTED_CHARS).collect();
    let name = limit_or_request_label(malformed);
    match malformed.wrong {
        Wrong::NoQuantity | Wrong::Open => format!("memory {name} \"{shown}\" is not a Kubernetes quantity"),
        Wrong::Negative => format!("memory {name} \"{shown}\" is below zero"),
        Wrong::Fraction => {
            format!("memory {name} \"{shown}\" is {}: `m` is a thousandth", describe_quantity_in_bytes(malformed))
        }
        Wrong::Bytes => format!("memory {name} \"{shown}\" is {shown} bytes: it has no unit"),
    }
}

fn describe_quantity_in_bytes(malformed: &Malformed) -> String {
    let quantity = Quantity::parse(&malformed.text).ok().filter(|quantity| !quantity.is_below_one());
    match quantity.and_then(Quantity::bytes) {
        Some(1) => "one byte".to_owned(),
        Some(bytes) => format!("at most {bytes} bytes"),
        None => "less than one byte".to_owned(),
    }
}

fn suggest_corrected_quantity(malformed: &Malformed) -> AdviceOption {
    let Some(meant) = malformed.meant() else {
        return AdviceOption::from_decision_text("write it as `512Mi` or `1.5Gi`");
    };
    let step = AdviceStep::set_workload_field(malformed.at.clone(), meant);
    if matches!(malformed.wrong, Wrong::Fraction | Wrong::Bytes) {
        step.suggest_with_condition("that was meant").into()
    } else {
        step.into()
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::memory::memory_quantity_invalid::MemoryQuantityInvalid;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn the_message_explains_the_mistake() {
        for (limit, expected) in [
            ("1GB", "memory limit \"1GB\" is not a Kubernetes quantity"),
            ("-1Gi", "memory limit \"-1Gi\" is below zero"),
            ("512m", "memory limit \"512m\" is less than one byte"),
            ("4096m", "memory limit \"4096m\" is at most 5 bytes: `m` is a thousandth"),
            ("16000m", "memory limit \"16000m\" is at most 16 bytes"),
            ("4", "memory limit \"4\" is 4 bytes"),
        ] {
            finds::<MemoryQuantityInvalid>(&format!("resources: {{limits: {{memory: {limit}}}}}"), expected);
        }
        finds::<MemoryQuantityInvalid>("resources: {requests: {memory: 1gb}}", "memory request \"1gb\"");
    }

    #[test]
    fn passes_valid_quantities_and_placeholders() {
        for limit in ["1Gi", "1e9", "1.5G", "1073741824", "1288490188800m", "0", "~", "'${MEMORY}'", "'{{ memory }}'"] {
            passes::<MemoryQuantityInvalid>(&format!("resources: {{limits: {{memory: {limit}}}}}"));
        }
    }

    #[test]
    fn the_whole_pods_memory_is_checked_too() {
        finds::<MemoryQuantityInvalid>(
            "{apiVersion: v1, kind: Pod, metadata: {name: a}, spec: {resources: {limits: {memory: 2GB}}, \
             containers: [{name: redis, image: 'redis:8.2'}]}}",
            "the Pod: memory limit \"2GB\" is not a Kubernetes quantity",
        );
    }
}
