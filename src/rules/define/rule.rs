//! The traits for built-in rules, [`ModelRule`] and [`SceneRule`], and [`ConfiguredRule`], through which the engine
//! runs both kinds.

use std::fmt::Debug;

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::kubernetes::{ObjectRef, Place};
use crate::rules::advice::resource_fix::ResourceFix;
use crate::rules::define::configured::ConfiguredRule;
use crate::rules::define::context::Context;
use crate::rules::define::info::RuleInfo;
use crate::rules::finding::fix::{Fix, Identity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::Scene;
use crate::workload::{Container, Workload};

/// A type that carries the metadata of a rule. The `rule!` macro implements this trait.
pub(crate) trait Described {
    /// The rule's metadata, such as its id and severity.
    const INFO: RuleInfo;
}

/// A rule that needs only the model. The fields of the implementing type are the rule's parameters, deserialized from a
/// `RedisPolicy`.
pub(crate) trait ModelRule:
    Described + Default + DeserializeOwned + JsonSchema + Debug + Send + Sync + 'static
{
    /// Adds the rule's findings on a workload. Unknown facts give no finding here, because the engine reports them.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);

    /// Adds the findings on an object of the kind [`RuleInfo::fixes_kind`] that is created before any workload refers
    /// to it.
    fn check_object_without_workload(&self, _findings: &mut Vec<Finding>, _object: &Value) {}

    /// Adds the findings of [`Self::check`], and refines their advice with the other objects of the scene.
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let earlier_count = findings.len();
        self.check(scene.context(), findings, scene.workload());
        for finding in findings.iter_mut().skip(earlier_count) {
            if let Some(server) = scene.workload().servers().find(|server| server.name == finding.subject)
                && let Some(fix) = Self::refine_fix_with_scene(scene, server, finding)
            {
                finding.set_fix(fix);
            }
        }
    }

    /// Returns a fix that uses the scene to improve on the model-only fix of a finding; `None` to keep that fix.
    fn refine_fix_with_scene(_scene: &Scene, _server: &Container, _finding: &Finding) -> Option<Fix> {
        None
    }

    /// Describes a fix in terms of an operator's custom resource; `None` if the usual description, followed by the
    /// resource's field, is enough.
    fn describe_fix_for_custom_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }

    /// Returns a finding of this rule, with the rule's severity.
    fn finding(workload: &Workload, subject: &str, at: Place, message: impl Into<ViolationMessage>) -> Finding {
        new_violation(&Self::INFO, workload, subject, at, message.into())
    }

    /// Returns a finding of this rule on an object to which no workload refers.
    fn finding_on_object(object: &ObjectRef, subject: &str, at: Place, message: String) -> Finding {
        violation_of_rule(&Self::INFO, object, subject, at, message.into())
    }
}

/// A rule that reads more than the model, such as raw fields of the Pod template or other objects.
pub(crate) trait SceneRule:
    Described + Default + DeserializeOwned + JsonSchema + Debug + Send + Sync + 'static
{
    /// Adds the findings on the scene's workload. Unknown facts and object lists that could not be read give no
    /// finding.
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>);

    /// Returns a finding of this rule, with the rule's severity.
    fn finding(workload: &Workload, subject: &str, at: Place, message: impl Into<ViolationMessage>) -> Finding {
        new_violation(&Self::INFO, workload, subject, at, message.into())
    }
}

/// Returns a violation with the rule's severity.
fn violation_of_rule(
    rule: &RuleInfo,
    object: &ObjectRef,
    subject: &str,
    at: Place,
    message: ViolationMessage,
) -> Finding {
    let identity = Identity { rule: rule.id.into(), workload: object.clone(), subject: subject.to_owned() };
    Finding::new(identity, rule.severity, at, message)
}

pub(in crate::rules) fn new_violation(
    rule: &RuleInfo,
    workload: &Workload,
    subject: &str,
    at: Place,
    message: ViolationMessage,
) -> Finding {
    let mut violation = violation_of_rule(rule, &workload.object, subject, at, message);
    if violation.container.is_none() && workload.containers.iter().any(|container| container.name == subject) {
        violation.container = Some(subject.to_owned());
    }
    violation
}

/// Returns true if the rule applies to the workload. A Dragonfly workload gets only the rules of the group `dragonfly`,
/// and of the groups `changes` and `operators`, which judge Kubernetes objects rather than Redis.
pub(in crate::rules) fn rule_applies_to_workload(rule: &RuleInfo, workload: &Workload) -> bool {
    !workload.is_dragonfly() || rule.group == workload.flavour.name() || matches!(rule.group, "changes" | "operators")
}

/// An adapter that lets the engine run a [`SceneRule`] as a [`ConfiguredRule`].
#[derive(Debug)]
pub(in crate::rules) struct SceneRuleAdapter<R>(pub(in crate::rules) R);

impl<R: SceneRule> ConfiguredRule for SceneRuleAdapter<R> {
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if rule_applies_to_workload(&R::INFO, scene.workload()) {
            self.0.check(scene, findings);
        }
    }
}

impl<R: ModelRule> ConfiguredRule for R {
    fn check_object_without_workload(&self, findings: &mut Vec<Finding>, object: &Value) {
        ModelRule::check_object_without_workload(self, findings, object);
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if rule_applies_to_workload(&R::INFO, scene.workload()) {
            ModelRule::check_scene(self, scene, findings);
        }
    }

    fn describe_fix_for_custom_resource(&self, fix: &ResourceFix) -> Option<String> {
        ModelRule::describe_fix_for_custom_resource(self, fix)
    }
}
