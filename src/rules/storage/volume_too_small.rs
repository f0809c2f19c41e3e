//! Reports a claim that is too small for the data files of a full server during a snapshot or an AOF rewrite.

use super::storage_ephemeral::StorageEphemeral;
use crate::kubernetes::{Place, Quantity};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, OFF, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fault::OutageCause;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::gap::fraction_of;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::maxmemory::disk::max_data_copies_on_disk;
use crate::rules::maxmemory::size;
use crate::workload::{Container, Persistence, VolumeSource, Workload};

rule! {
    /// The volume is too small for the copies of the data set that a save needs
    ///
    /// ## What it checks
    /// The claim that holds a server's data directory must have room for several copies of the data. The factors are
    /// those of `plimsoll size`:
    ///
    /// - 2 x maxmemory with snapshots;
    /// - 3 x maxmemory with an append-only file;
    /// - 4 x maxmemory with both.
    ///
    /// If the server has no maxmemory, Plimsoll uses the one that the policy would set, and demands at least 2 x the
    /// memory limit.
    ///
    /// For a StatefulSet the smallest PersistentVolumeClaim counts, or the template if there is none yet. A claim whose
    /// volume is larger than its request counts with that capacity. The rule skips a claim that it can't determine.
    ///
    /// ## Why it matters
    /// A snapshot is written beside the one that it replaces. An append-only file doubles before it is rewritten beside
    /// itself. On a full disk saves fail, writes are refused, and an append-only file that is cut off keeps the server from
    /// starting.
    ///
    /// ## Fails
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 768mb], volumeMounts: [{name: data, mountPath: /data}]}
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// apiVersion: apps/v1
    /// kind: StatefulSet
    /// metadata: {name: cache, namespace: shop}
    /// spec:
    ///   serviceName: cache
    ///   selector: {matchLabels: {app: cache}}
    ///   template:
    ///     metadata: {labels: {app: cache}}
    ///     spec:
    ///       containers:
    ///         - {name: redis, image: "redis:7.4", args: [--maxmemory, 768mb], volumeMounts: [{name: data, mountPath: /data}]}
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1536Mi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// No automatic fix, but `fix --suggested` can write the advice. Storage costs money. A claim can grow only if its
    /// class allows that, and can never shrink. A claim template can't be changed after creation.
    ///
    /// ## Sources
    /// Redis, "Redis persistence", log rewriting and how snapshots work; Kubernetes, "Expanding Persistent Volumes Claims".
    pub(crate) struct VolumeTooSmall = RuleInfo {
        id: "volume-too-small",
        group: "storage",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(OFF),
        needs: &["PersistentVolumeClaim"],
        is_fixed_by_other_rules: true,
        explains: &[OutageCause::VolumeFull],
        in_values: Some(advise_claim_size_in_helm_values),
        replaces: &[StorageEphemeral::INFO.id],
    }
}

impl ModelRule for VolumeTooSmall {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        for server in workload.servers() {
            let persistence = server.config.as_ref().and_then(|config| config.persistence.value());
            let Some(persistence) = persistence.filter(|persistence| **persistence != Persistence::None) else {
                continue;
            };
            let claimed = server.storage.as_ref().and_then(|storage| storage.claimed());
            let (Some((volume, claim)), Some(data_set)) =
                (claimed, MaxDataSetSize::from_maxmemory_or_limit(workload, server))
            else {
                continue;
            };
            let RequiredDiskSpace { bytes: required_bytes, text } =
                data_set.compute_required_disk_space(context, workload, server, *persistence);
            let Some(storage) = claim.storage.as_ref().filter(|storage| storage.bytes < required_bytes) else {
                continue;
            };
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("its volume of {} is below {text}", storage.text),
            );
            let place = Place::new(claim.object.clone(), storage.at.clone());
            let mut finding = Self::finding(workload, &server.name, place.clone(), message)
                .with_consequence("a save can fill the volume and fail")
                .with_gap_to_allowed_value(fraction_of(required_bytes - storage.bytes, required_bytes))
                .with_fix(suggest_larger_claim(&volume.source, place, required_bytes));
            if let Some(origin) = data_set.origin {
                finding = finding.with_related_place(origin, "the most that the data set can grow to");
            }
            findings.push(finding);
        }
    }
}

/// The largest size that a server's data set can reach: its maxmemory, or else its memory limit.
struct MaxDataSetSize {
    bytes: u64,
    text: String,
    origin: Option<Place>,
    /// True if the bound is a maxmemory; false if only the container's memory limit bounds the data set.
    has_maxmemory: bool,
}

/// The disk space that a server's data files need at worst, with the calculation as text, such as `2 x maxmemory 1gb`.
struct RequiredDiskSpace {
    bytes: u64,
    text: String,
}

impl MaxDataSetSize {
    fn from_maxmemory_or_limit(workload: &Workload, server: &Container) -> Option<Self> {
        let maxmemory = &server.config.as_ref()?.maxmemory;
        if maxmemory.is_unknown() {
            return None;
        }
        if let Some(setting) = maxmemory.value().filter(|setting| setting.value > 0) {
            let text = format!("maxmemory {}", size::format_maxmemory_as_configured(server, setting.value));
            return Some(Self {
                bytes: setting.value,
                text,
                origin: Some(setting.origin.clone()),
                has_maxmemory: true,
            });
        }
        let (bytes, text) = server.memory.limit_bytes().zip(server.memory.limit_text())?;
        let origin = server.memory.limit_written().map(|limit| workload.place(limit.at.clone()));
        Some(Self {
            bytes,
            text: format!("the memory limit {text} (no maxmemory is set)"),
            origin,
            has_maxmemory: false,
        })
    }

    fn compute_required_disk_space(
        &self,
        context: &Context,
        workload: &Workload,
        server: &Container,
        persistence: Persistence,
    ) -> RequiredDiskSpace {
        let copies = max_data_copies_on_disk(persistence);
        if self.has_maxmemory {
            return RequiredDiskSpace {
                bytes: self.bytes.saturating_mul(copies),
                text: format!("{copies} x {}", self.text),
            };
        }
        // The claim must also be large enough for the maxmemory that Plimsoll may set later.
        let derived = context.maxmemory_for(workload, server, self.bytes).unwrap_or(0);
        let [of_derived, of_limit] = [derived.saturating_mul(copies), self.bytes.saturating_mul(2)];
        if of_derived > of_limit {
            let text = format!("{copies} x the maxmemory {} that its limit allows", size::format_redis_size(derived));
            return RequiredDiskSpace { bytes: of_derived, text };
        }
        RequiredDiskSpace { bytes: of_limit, text: format!("2 x {}", self.text) }
    }
}

fn suggest_larger_claim(source: &VolumeSource, request: Place, required_bytes: u64) -> AdviceOption {
    const MIB: u64 = 1 << 20;
    let size = Quantity::of_bytes(required_bytes.div_ceil(MIB).saturating_mul(MIB)).to_string();
    let is_claim = request.object.kind == "PersistentVolumeClaim";
    let step = AdviceStep::ClaimSize { request, size };
    match source {
        VolumeSource::ClaimTemplate(_) if is_claim => {
            step.suggest_with_note("expand each PersistentVolumeClaim of the StatefulSet").into()
        }
        VolumeSource::ClaimTemplate(_) => step.suggest_with_note("expand the claims that exist too").into(),
        _ => step.into(),
    }
}

/// Returns the advice in terms of the Helm value that sets the claim's size; `None` if the chart has no such value.
fn advise_claim_size_in_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    let key = chart.keys.section.claim_size?;
    // The Helm value resizes only the volumeClaimTemplate, not the claims that were already created from it.
    let is_existing_claim =
        chart.workload.object.kind == "StatefulSet" && chart.finding.at.object != chart.workload.object;
    if is_existing_claim {
        Some(chart.note_referring_to_key(key))
    } else {
        chart.translate_own_suggestions_to_helm_advice()
    }
}

#[cfg(test)]
mod tests {
    use crate::rules::storage::volume_too_small::VolumeTooSmall;
    use crate::rules::testing::{finds, passes, shows};

    /// Returns a StatefulSet whose volumeClaimTemplate requests the size `storage`.
    fn stateful_set(container: &str, storage: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: StatefulSet, metadata: {{name: cache, namespace: shop}}, spec: {{serviceName: cache, \
             template: {{spec: {{containers: [{{name: redis, image: 'redis:7.4', \
             volumeMounts: [{{name: data, mountPath: /data}}], {container}}}]}}}}, \
             volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {{resources: {{requests: {{storage: {storage}}}}}}}}}]}}}}"
        )
    }

    fn claim(name: &str, request: &str, capacity: &str) -> String {
        format!(
            "---\n{{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {{name: {name}, namespace: shop}}, \
             spec: {{resources: {{requests: {{storage: {request}}}}}}}, status: {{capacity: {{storage: {capacity}}}}}}}"
        )
    }

    /// Returns a Deployment that mounts the PersistentVolumeClaim `cache` at `/data`.
    fn deployment_with_claim(container: &str) -> String {
        format!(
            "{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: cache, namespace: shop}}, spec: {{template: {{spec: {{\
             containers: [{{name: redis, image: 'redis:7.4', volumeMounts: [{{name: data, mountPath: /data}}], {container}}}], \
             volumes: [{{name: data, persistentVolumeClaim: {{claimName: cache}}}}]}}}}}}}}\n"
        )
    }

    #[test]
    fn twice_the_data_set_is_enough() {
        passes::<VolumeTooSmall>(&stateful_set("args: [--maxmemory, 1gb]", "2Gi"));
        let expected = "container redis: its volume of 2147483647 is below 2 x maxmemory 1gb";
        finds::<VolumeTooSmall>(&stateful_set("args: [--maxmemory, 1gb]", "2147483647"), expected);
        passes::<VolumeTooSmall>(&stateful_set("args: [--maxmemory, 1gb], resources: {limits: {memory: 8Gi}}", "2Gi"));
    }

    #[test]
    fn an_append_only_file_needs_three_or_four_times_maxmemory() {
        let (alone, both) = ("--appendonly, 'yes', --save, ''", "--appendonly, 'yes'");
        for (args, copies) in [(alone, 3), (both, 4)] {
            let bounded = format!("args: [--maxmemory, 1gb, {args}]");
            passes::<VolumeTooSmall>(&stateful_set(&bounded, &format!("{copies}Gi")));
            let expected = format!("is below {copies} x maxmemory 1gb");
            finds::<VolumeTooSmall>(&stateful_set(&bounded, &format!("{}Mi", copies * 1024 - 1)), &expected);
            let unbounded = format!("args: [{args}], resources: {{limits: {{memory: 1Gi}}}}");
            passes::<VolumeTooSmall>(&stateful_set(&unbounded, &format!("{}Mi", copies * 768)));
            finds::<VolumeTooSmall>(&stateful_set(&unbounded, "2Gi"), &format!("{copies} x the maxmemory 768mb"));
        }
    }

    #[test]
    fn the_limit_counts_where_no_maxmemory_is_set() {
        let expected = "its volume of 1Gi is below 2 x the memory limit 1Gi (no maxmemory is set)";
        finds::<VolumeTooSmall>(&stateful_set("resources: {limits: {memory: 1Gi}}", "1Gi"), expected);
        finds::<VolumeTooSmall>(
            &stateful_set("args: [--maxmemory, '0'], resources: {limits: {memory: 1Gi}}", "1Gi"),
            expected,
        );
        passes::<VolumeTooSmall>(&stateful_set("resources: {}", "1Mi"));
    }

    #[test]
    fn passes_if_persistence_is_off_or_unknown() {
        passes::<VolumeTooSmall>(&stateful_set("args: [--save, '', --appendonly, 'no', --maxmemory, 1gb]", "1Gi"));
        finds::<VolumeTooSmall>(
            &stateful_set("args: [--save, '', --appendonly, 'yes', --maxmemory, 1gb]", "1Gi"),
            "1Gi",
        );
        // The persistence and the maxmemory are unknown, because the configuration file is not among the objects.
        passes::<VolumeTooSmall>(&stateful_set("args: [/etc/redis.conf], resources: {limits: {memory: 1Gi}}", "1Gi"));
    }

    #[test]
    fn skips_a_volume_without_the_data_directory() {
        passes::<VolumeTooSmall>(&stateful_set("args: [--dir, /tmp, --maxmemory, 1gb]", "1Gi"));
    }

    #[test]
    fn checks_a_named_claim_only_if_it_is_found() {
        let deployment = deployment_with_claim("args: [--maxmemory, 1gb]");
        passes::<VolumeTooSmall>(&deployment);
        finds::<VolumeTooSmall>(&format!("{deployment}{}", claim("cache", "1Gi", "1Gi")), "its volume of 1Gi");
        passes::<VolumeTooSmall>(&format!("{deployment}{}", claim("cache", "1Gi", "10Gi")));
        passes::<VolumeTooSmall>(&format!("{deployment}{}", claim("other", "1Gi", "1Gi")));
        shows::<VolumeTooSmall>(&format!("{deployment}{}", claim("cache", "1Gi", "1Gi")));
    }

    #[test]
    fn existing_claims_take_precedence_over_the_template() {
        let small = format!("{}\n", stateful_set("args: [--maxmemory, 1gb]", "1Gi"));
        finds::<VolumeTooSmall>(&small, "its volume of 1Gi");
        passes::<VolumeTooSmall>(&format!("{small}{}", claim("data-cache-0", "2Gi", "2Gi")));
        let large = format!("{}\n", stateful_set("args: [--maxmemory, 1gb]", "4Gi"));
        finds::<VolumeTooSmall>(&format!("{large}{}", claim("data-cache-0", "1Gi", "1Gi")), "its volume of 1Gi");
    }

    #[test]
    fn advises_the_required_size() {
        let fixture = crate::rules::testing::Fixture::new(&stateful_set("args: [--maxmemory, 700mb]", "1Gi"));
        let finding = fixture.findings(&VolumeTooSmall {}).remove(0);
        assert_eq!(finding.fix.unwrap().description, "request 1400Mi or more (expand the claims that exist too)");
        assert!((finding.gap - 376.0 / 1400.0).abs() < 1e-9, "{}", finding.gap);
        assert_eq!(finding.at.at.as_str(), "/spec/volumeClaimTemplates/0/spec/resources/requests/storage");
    }

    #[test]
    fn absurd_sizes_do_not_overflow() {
        finds::<VolumeTooSmall>(&stateful_set("args: [--maxmemory, '18446744073709551615']", "1Ei"), "1Ei");
    }
}
