//! The public rule traits, whose findings have formatted messages, and adapters to and from the engine's internal
//! trait.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::context::Context;
use super::finding::Finding;
use super::resource_fix::ResourceFix;
use super::rule::{ConfiguredRule, Described, rule_applies_to_workload};
use super::scene::Scene;
use super::violation::Violation;
use crate::kubernetes::{ObjectRef, Place};
use crate::workload::Workload;

/// A rule. The fields of the implementing type are the rule's parameters, deserialized from a `RedisPolicy`.
pub trait Rule: Described + Default + DeserializeOwned + JsonSchema + std::fmt::Debug + Send + Sync + 'static {
    /// Adds the rule's findings on `workload`. Unknown facts give no finding here, because the engine reports them.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);

    /// Adds the findings on an object of the kind [`fixes_kind`](crate::rules::RuleInfo::fixes_kind) that is created
    /// before any workload refers to it, as happens when Helm sends Services first. A safe fix is applied silently, and
    /// other findings are reported.
    fn check_unnamed(&self, _findings: &mut Vec<Finding>, _object: &Value) {}

    /// Adds the findings on the scene's workload. A rule overrides this if other objects can refine its findings.
    #[doc(hidden)]
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        Rule::check(self, scene.context(), findings, scene.workload());
    }

    /// Describes a fix in terms of an operator's custom resource; `None` if the usual description, followed by the
    /// resource's field, is enough.
    #[doc(hidden)]
    fn describe_in_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }

    /// Returns a finding of this rule on a workload, with the rule's severity.
    #[must_use]
    fn finding(workload: &Workload, subject: &str, at: Place, message: String) -> Finding {
        Self::finding_on(&workload.object, subject, at, message)
    }

    /// Returns a finding of this rule on an object to which no workload refers.
    #[must_use]
    fn finding_on(object: &ObjectRef, subject: &str, at: Place, message: String) -> Finding {
        Violation::for_rule(&Self::INFO, object, subject, at, message.into()).into_finding()
    }
}

/// A rule that has its parameters and is ready to run, as an object-safe trait.
pub trait Check: std::fmt::Debug + Send + Sync {
    /// Adds the findings on `workload`, as [`Rule::check`] does. A rule that reads more than the model adds none here;
    /// use [`judge`](crate::engine::judge) to run every rule.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);
    /// Adds the findings on a new object to which no workload refers yet, as [`Rule::check_unnamed`] does.
    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value);

    /// Adds the findings on the scene's workload, and may read other objects to do so.
    #[doc(hidden)]
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        self.check(scene.context(), findings, scene.workload());
    }

    /// Describes a fix in terms of an operator's custom resource, as [`Rule::describe_in_resource`] does.
    #[doc(hidden)]
    fn describe_in_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }
}

impl<R: Rule> Check for R {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        if rule_applies_to_workload(&R::INFO, workload) {
            Rule::check(self, context, findings, workload);
        }
    }

    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value) {
        Rule::check_unnamed(self, findings, object);
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if rule_applies_to_workload(&R::INFO, scene.workload()) {
            Rule::check_scene(self, scene, findings);
        }
    }

    fn describe_in_resource(&self, fix: &ResourceFix) -> Option<String> {
        Rule::describe_in_resource(self, fix)
    }
}

/// An adapter that exposes an internal [`ConfiguredRule`] through the public trait [`Check`].
#[derive(Debug)]
pub(super) struct PublicCheckAdapter(pub(super) Box<dyn ConfiguredRule>);

impl Check for PublicCheckAdapter {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let mut violations = Vec::new();
        self.0.check_model(context, &mut violations, workload);
        findings.extend(violations.into_iter().map(Violation::into_finding));
    }

    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value) {
        let mut violations = Vec::new();
        self.0.check_object_without_workload(&mut violations, object);
        findings.extend(violations.into_iter().map(Violation::into_finding));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let mut violations = Vec::new();
        self.0.check_scene(scene, &mut violations);
        findings.extend(violations.into_iter().map(Violation::into_finding));
    }
}

/// An adapter that lets the engine run a public [`Check`] as an internal [`ConfiguredRule`].
#[derive(Debug)]
pub(super) struct InternalRuleAdapter(pub(super) Box<dyn Check>);

impl ConfiguredRule for InternalRuleAdapter {
    fn check_model(&self, context: &Context, findings: &mut Vec<Violation>, workload: &Workload) {
        let mut public_findings = Vec::new();
        self.0.check(context, &mut public_findings, workload);
        findings.extend(public_findings.into_iter().map(Violation::from));
    }

    fn check_object_without_workload(&self, findings: &mut Vec<Violation>, object: &Value) {
        let mut public_findings = Vec::new();
        self.0.check_unnamed(&mut public_findings, object);
        findings.extend(public_findings.into_iter().map(Violation::from));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let mut public_findings = Vec::new();
        self.0.check_scene(scene, &mut public_findings);
        findings.extend(public_findings.into_iter().map(Violation::from));
    }
}
