//! The released traits of rules, which return worded findings, and their conversions to and from the engine's own.

use schemars::JsonSchema;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::context::Context;
use super::finding::Finding;
use super::resource_fix::ResourceFix;
use super::rule::{ConfiguredRule, Described, applies_to};
use super::scene::Scene;
use super::violation::Violation;
use crate::kubernetes::{ObjectRef, Place};
use crate::workload::Workload;

/// A rule. The implementing type holds its parameters, as a `RedisPolicy` writes them.
pub trait Rule: Described + Default + DeserializeOwned + JsonSchema + std::fmt::Debug + Send + Sync + 'static {
    /// Adds what is wrong with `workload`. What the model does not know is left alone: the engine reports it.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);

    /// Adds what is wrong with an object of the kind in [`fixes_kind`](crate::rules::RuleInfo::fixes_kind) that is created while no workload names it:
    /// Helm sends Services first. A Safe fix is applied silently; other findings are reported.
    fn check_unnamed(&self, _findings: &mut Vec<Finding>, _object: &Value) {}

    /// Adds the findings on a workload in its surroundings. A rule that works without them may know better with them.
    #[doc(hidden)]
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        Rule::check(self, scene.context(), findings, scene.workload());
    }

    /// Describes a fix to the user of an operator's resource; `None` if the usual description fits, followed by the field.
    #[doc(hidden)]
    fn describe_in_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }

    /// A finding of this rule on a workload, with the rule's severity.
    #[must_use]
    fn finding(workload: &Workload, subject: &str, at: Place, message: String) -> Finding {
        Self::finding_on(&workload.object, subject, at, message)
    }

    /// The same on an object that no workload names.
    #[must_use]
    fn finding_on(object: &ObjectRef, subject: &str, at: Place, message: String) -> Finding {
        Violation::of_rule(&Self::INFO, object, subject, at, message.into()).into_finding()
    }
}

/// A rule with its parameters set.
pub trait Check: std::fmt::Debug + Send + Sync {
    /// See [`Rule::check`]. Rules that read more than the model find nothing here; [`judge`](crate::engine::judge) runs all.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);
    /// See [`Rule::check_unnamed`].
    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value);

    /// Adds the findings on a workload in its surroundings.
    #[doc(hidden)]
    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        self.check(scene.context(), findings, scene.workload());
    }

    /// See [`Rule::describe_in_resource`].
    #[doc(hidden)]
    fn describe_in_resource(&self, _fix: &ResourceFix) -> Option<String> {
        None
    }
}

impl<R: Rule> Check for R {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        if applies_to(&R::INFO, workload) {
            Rule::check(self, context, findings, workload);
        }
    }

    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value) {
        Rule::check_unnamed(self, findings, object);
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if applies_to(&R::INFO, scene.workload()) {
            Rule::check_scene(self, scene, findings);
        }
    }

    fn describe_in_resource(&self, fix: &ResourceFix) -> Option<String> {
        Rule::describe_in_resource(self, fix)
    }
}

/// A [`ConfiguredRule`] as a [`Check`].
#[derive(Debug)]
pub(super) struct Exported(pub(super) Box<dyn ConfiguredRule>);

impl Check for Exported {
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let mut own = Vec::new();
        self.0.check_model(context, &mut own, workload);
        findings.extend(own.into_iter().map(Violation::into_finding));
    }

    fn check_unnamed(&self, findings: &mut Vec<Finding>, object: &Value) {
        let mut own = Vec::new();
        self.0.check_unnamed(&mut own, object);
        findings.extend(own.into_iter().map(Violation::into_finding));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let mut own = Vec::new();
        self.0.check_scene(scene, &mut own);
        findings.extend(own.into_iter().map(Violation::into_finding));
    }
}

/// A [`Check`] as a [`ConfiguredRule`].
#[derive(Debug)]
pub(super) struct Imported(pub(super) Box<dyn Check>);

impl ConfiguredRule for Imported {
    fn check_model(&self, context: &Context, findings: &mut Vec<Violation>, workload: &Workload) {
        let mut own = Vec::new();
        self.0.check(context, &mut own, workload);
        findings.extend(own.into_iter().map(Violation::from));
    }

    fn check_unnamed(&self, findings: &mut Vec<Violation>, object: &Value) {
        let mut own = Vec::new();
        self.0.check_unnamed(&mut own, object);
        findings.extend(own.into_iter().map(Violation::from));
    }

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Violation>) {
        let mut own = Vec::new();
        self.0.check_scene(scene, &mut own);
        findings.extend(own.into_iter().map(Violation::from));
    }
}
