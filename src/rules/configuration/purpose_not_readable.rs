//! A server's purpose that is misspelled, or declared in a place that the webhook does not read.

use crate::kubernetes::Pointer;
use crate::purpose::{KnownPurpose, PURPOSE, Purpose};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::info::{FixSafety, Stage};
use crate::rules::define::profile::{Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;

rule! {
    /// The webhook can't read the declared purpose
    ///
    /// ## What it checks
    /// The rule reports a `plimsoll.dev/purpose` that is a label instead of an annotation, or whose value is not `cache`, `queue`
    /// or `store`. A purpose that only plimsoll.toml or a release declares is reported as info.
    ///
    /// ## Why it matters
    /// The webhook and the audit see only the workload and its policy. Without the annotation they treat the server as its
    /// profile does, and the profile `cache` lets a queue evict its jobs.
    ///
    /// ## Fails
    /// ```yaml
    /// purpose: qeue
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// purpose: queue
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// For a purpose from plimsoll.toml or a release, `fix` writes the annotation. This is safe, unless the annotation goes into a
    /// Pod template, which restarts the Pods. Correct a misspelt value by hand.
    ///
    /// ## Sources
    /// Kubernetes, "Annotations".
    pub(crate) struct PurposeNotReadable = RuleInfo {
        id: "purpose-not-readable",
        group: "configuration",
        severity: Severity::Medium,
        fix: FixSafety::Safe,
        profiles: Profiles::all(WARN),
        stage: Some(Stage::Topology),
    }
}

impl SceneRule for PurposeNotReadable {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let Some(server) = scene.workload().servers().next() else { return };
        if let Some(mistake) = Self::report_invalid_purpose_declaration(scene, &server.name) {
            findings.push(mistake);
        } else if let Some(purpose) = scene.purpose()
            && purpose.is_declared()
            && !purpose.source.is_visible_to_webhook()
        {
            findings.push(Self::report_missing_purpose_annotation(scene, &server.name, purpose));
        }
    }
}

impl PurposeNotReadable {
    fn report_invalid_purpose_declaration(scene: &Scene, subject: &str) -> Option<Finding> {
        let workload = scene.workload();
        for place in scene.find_purpose_key_pointers("annotations") {
            let Some(value) = place.find(scene.object()) else { continue };
            if let Err(error) = value.as_str().unwrap_or_default().parse::<Purpose>() {
                let message = format!("annotation {PURPOSE} names no purpose");
                let violation = Self::finding(workload, subject, workload.place(place), message);
                return Some(violation.with_fix(Fix::display(&error.to_string())));
            }
        }
        if scene.purpose().is_some_and(KnownPurpose::is_declared) {
            return None;
        }
        let label = scene.find_purpose_key_pointers("labels").into_iter().next()?;
        let violation =
            Self::finding(workload, subject, workload.place(label), format!("{PURPOSE} has no effect as a label"));
        Some(violation.with_fix(Fix::display("write it as an annotation")))
    }

    fn report_missing_purpose_annotation(scene: &Scene, subject: &str, purpose: &KnownPurpose) -> Finding {
        let workload = scene.workload();
        let description = format!("add the annotation `{PURPOSE}: {}`", purpose.value);
        let fix = if scene.operator_may_copy_annotations_to_pods() {
            Fix::unsafe_(&format!("{description}, which restarts the Pods,"))
        } else {
            Fix::safe(&description)
        };
        let message = format!("the webhook does not see that this is a {purpose}");
        Self::finding(workload, subject, workload.place(Pointer::new("/metadata")), message)
            .with_severity(Severity::Info)
            .with_fix(fix.with_step(AdviceStep::set_workload_field(
                Pointer::new("/metadata/annotations").key(PURPOSE),
                purpose.value.name(),
            )))
            .depending_on_purpose(purpose)
    }
}
