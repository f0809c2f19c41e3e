//! An update to an image that can't load the data files that the previous image wrote.

use crate::redis::Product;
use crate::rules::advice::chart_fix::ChartTopic;
use crate::rules::define::door::Door;
use crate::rules::define::harm::Harm;
use crate::rules::define::info::{Doors, FixSafety};
use crate::rules::define::profile::{ProfileAction, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::before::ChangeHarm;
use crate::rules::scene::{DataCompatibility, Scene};

rule! {
    /// An update changes to an image that can't read the stored data
    ///
    /// ## What it checks
    /// The rule reports an update to an image that can't read the RDB format that the old image writes, if the server's files
    /// outlive its Pod. An append-only file begins with that format too.
    ///
    /// | server | writes | reads |
    /// |---|---|---|
    /// | Redis 5.0 to 6.2, KeyDB 6 | 9 | up to 9 |
    /// | Redis 7.0 | 10 | up to 10 |
    /// | Redis 7.2, Valkey 7.2 to 8.1 | 11 | up to 11 |
    /// | Redis 7.4 to 8.4 | 12 | up to 12 |
    /// | Redis 8.6, 8.8, 8.10, 8.12 | 13, 14, 15, 17 | up to its own |
    /// | Valkey 9.0 and 9.1 | 80 | up to 11, and 80 |
    /// | Valkey 9.2 | 81 | up to 11, 80 and 81 |
    ///
    /// A tag such as `7` counts as the last release of that major version, if no more will come. Otherwise it counts as any release
    /// that it may mean. Digests, unknown tags and `rdb-version-check relaxed` pass, but `check --before` uses a tag that is written
    /// with a digest.
    ///
    /// While the old image's rollout is unfinished, the finding is medium and never denied. That image may not have written
    /// anything, and a rollback has to pass.
    ///
    /// Only `check --before` reports a downgrade from Redis 8.6 to 8.4, a downgrade to 8.8 or 8.10, and lost modules. Leaving Redis
    /// Stack for a server without modules is high. It is medium to move from Stack to Redis 8 or from Stack 6 to 7, to leave Valkey's
    /// bundle, or to remove `loadmodule` lines.
    ///
    /// ## Why it matters
    /// The new server exits with "Can't handle RDB format version", and the Pod crash-loops until the image is changed back.
    ///
    /// ## Fails
    /// ```yaml
    /// # before
    /// image: redis:7.4.11
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// image: valkey/valkey:8.1.9
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// # before
    /// image: redis:7.4.11
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ---
    /// # after
    /// image: redis:8.2.9
    /// volumeMounts: [{name: data, mountPath: /data}]
    /// set:
    ///   volumeClaimTemplates:
    ///     - metadata: {name: data}
    ///       spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 4Gi}}}
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. If you have emptied the volume, or restored older files to it, make an exception.
    ///
    /// ## Sources
    /// `RDB_VERSION` in `rdb.h` of each release; tried with Redis 7.0, 8.2, 8.8 and Valkey 9.1. Redis 8.4, 8.10 and 8.12 and the modules
    /// are from public reports.
    pub(crate) struct ImageCannotReadData = RuleInfo {
        id: "image-cannot-read-data",
        group: "configuration",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(WARN).production(WARN.by_severity(&[(Severity::High, ProfileAction::Deny)])),
        doors: Doors::ADMISSION,
        harm: Some(Harm::FailedStart),
        change_harm: Some(ChangeHarm::NotLoaded),
        is_essential: true,
        chart_topic: Some(ChartTopic::Image),
    }
}

impl SceneRule for ImageCannotReadData {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(readability) = scene.check_old_data_compatibility(server) else { continue };
            let Some(sentence) = format_unreadable_data_message(readability) else { continue };
            let message = ViolationMessage::with_container_label(&server.name, sentence);
            let fix = Fix::display("keep the image, or start the new one on an empty volume and copy the keys over");
            let is_in_doubt = scene.is_rolling_out() || readability == DataCompatibility::FewerModules;
            let severity = if is_in_doubt { Severity::Medium } else { Severity::High };
            let place = workload.place(server.at.join("image"));
            let violation = Self::finding(workload, &server.name, place, message).with_severity(severity).with_fix(fix);
            if is_rdb_format_refusal_proven(readability) {
                findings.push(violation);
            } else if scene.context().door == Door::Files {
                findings.push(violation.mark_as_found_only_in_files());
            }
        }
    }
}

fn format_unreadable_data_message(readability: DataCompatibility) -> Option<String> {
    Some(match readability {
        DataCompatibility::Readable | DataCompatibility::Unknown => return None,
        DataCompatibility::RefusedFormat { old, new, written } => format!(
            "{} {} refuses the files that {} {} has written (RDB format {written}), and will crash-loop",
            new.0.display_name(),
            new.1,
            old.0.display_name(),
            old.1
        ),
        DataCompatibility::NoModules => {
            "the files of Redis Stack hold module data, so a server without modules will crash-loop".to_owned()
        }
        DataCompatibility::FewerModules => {
            "the new server may lack a module whose data is in the files, and then crash-loops".to_owned()
        }
    })
}

/// Returns true if the new image is proven to refuse the RDB format. A case that is only known from public reports does
/// not justify denying a request.
fn is_rdb_format_refusal_proven(readability: DataCompatibility) -> bool {
    let DataCompatibility::RefusedFormat { new: (product, numbers), written, .. } = readability else { return false };
    !matches!(
        (product, numbers.major, numbers.minor, written),
        (Product::Redis, 8, Some(4), 13) | (Product::Redis, 8, Some(8..), 15..=17)
    )
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use serde_json::json;

    use super::ImageCannotReadData;
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::{Fixture, finds, passes};

    const CLAIM: &str =
        "volumeMounts: [{name: data, mountPath: /data}]\nset: {volumeClaimTemplates: [{metadata: {name: data}}]}";

    fn update(old: &str, new: &str, args: &str) -> String {
        format!("image: {old}\nargs: [{args}]\n{CLAIM}\n---\nimage: {new}\nargs: [{args}]\n{CLAIM}")
    }

    #[test]
    fn compares_rdb_formats_instead_of_versions() {
        for (old, new, format) in [
            ("redis:7-alpine", "valkey/valkey:8-alpine", 12),
            ("redis:7.2.4", "redis:7.0.15", 11),
            ("redis:8.8.0", "redis:8.6.3", 14),
            ("redis:8", "valkey/valkey:9.1.0", 12),
            ("valkey/valkey:9.0.4", "valkey/valkey:8.1.7", 80),
            ("valkey/valkey:9", "redis:8", 80),
            ("valkey/valkey:9.2.2", "valkey/valkey:9.1.5", 81),
            ("redis:8.12.0", "redis:8.6.3", 17),
        ] {
            finds::<ImageCannotReadData>(&update(old, new, ""), &format!("RDB format {format}"));
        }
        for (old, new) in [
            ("redis:8.2.6", "redis:7.4.9"),
            ("redis:7.2.14", "valkey/valkey:9.1.0"),
            ("valkey/valkey:8.1.7", "redis:7.2.14"),
            ("valkey/valkey:9.1.0", "valkey/valkey:9.0.4"),
            ("valkey/valkey:9.2.2", "valkey/valkey:9"),
            ("valkey/valkey:9", "valkey/valkey:9.1.5"),
            ("redis:8.8.0", "redis:8"),
            ("redis:8", "redis:8.2.6"),
            ("redis:latest", "redis:6.2.22"),
            ("redis:7.4.9@sha256:0", "redis:6.2.22"),
        ] {
            passes::<ImageCannotReadData>(&update(old, new, ""));
        }
    }

    #[test]
    fn a_server_that_keeps_no_rdb_passes() {
        passes::<ImageCannotReadData>("image: redis:7.4.9\n---\nimage: redis:6.2.22");
        passes::<ImageCannotReadData>(&update("redis:7.4.9", "redis:7.2.14", "--save, ''"));
        let aof = "--save, '', --appendonly, 'yes'";
        finds::<ImageCannotReadData>(&update("redis:7.4.9", "redis:7.2.14", aof), "refuses");
        passes::<ImageCannotReadData>(&update(
            "redis:7.4.9",
            "redis:7.2.14",
            &format!("{aof}, --aof-use-rdb-preamble, 'no'"),
        ));
    }

    #[test]
    fn admission_does_not_report_unproven_cases() {
        for (old, new) in [
            ("redis:8.10.2", "redis:8.8.3"),
            ("redis:8.12.0", "redis:8.8.3"),
            ("redis:8.12.0", "redis:8.10.3"),
            ("redis:8.6.3", "redis:8.4.0"),
            ("redis/redis-stack:7.4.0-v8", "redis:7.4.11"),
        ] {
            passes::<ImageCannotReadData>(&update(old, new, ""));
        }
    }

    #[test]
    fn a_relaxed_check_passes() {
        let new = "image: valkey/valkey:9.1.0\nargs: [--rdb-version-check, relaxed]";
        passes::<ImageCannotReadData>(&format!("image: redis:7.4.9\n{CLAIM}\n---\n{new}\n{CLAIM}"));
    }

    #[test]
    fn rollback_of_an_unfinished_rollout_has_medium_severity() {
        for (ready, severity) in [(0, Severity::Medium), (1, Severity::High)] {
            let mut fixture = Fixture::new(&update("redis:7.4.99", "redis:7.2.14", ""));
            Arc::make_mut(&mut fixture.objects[1])["status"] =
                json!({"replicas": 1, "updatedReplicas": 1, "readyReplicas": ready});
            assert_eq!(fixture.findings_of_scene_rule(ImageCannotReadData {})[0].severity, severity);
        }
    }
}
