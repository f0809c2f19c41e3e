//! What a rule is, and how the table of rules is made. A rule's doc comment is its page: `rule!` captures it.

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::chart_fix::{Advice, ChartFix, InValues};
use super::context::Context;
use super::finding::{Finding, Identity};
use super::harm::Harm;
use super::info::RuleInfo;
use super::input::Input;
use super::resource_fix::ResourceFix;
use super::same_cause::SameCause;
use super::scene::Scene;
use crate::kubernetes::{ObjectRef, Place};
use crate::operators::Feature;
use crate::workload::Workload;

/// What is known of a rule; `rule!` implements it.
pub trait Described {
    /// What is known of it.
    const INFO: RuleInfo;
}

/// A rule. The implementing type holds its parameters, as a `RedisPolicy` writes them.
pub trait Rule: Described + Default + DeserializeOwned + JsonSchema + std::fmt::Debug + Send + Sync + 'static {
    /// Adds what is wrong with `workload`. What the model does not know is left alone: the engine reports it.
    fn check(&self, context: &Context, findings: &mut Vec<Finding>, workload: &Workload);

    /// Adds what is wrong with an object of the kind in [`RuleInfo::fixes_kind`] that is created while no workload names it:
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
        new_finding(&Self::INFO, object, subject, at, message)
    }
}

/// A rule that reads more than the model: fields of the Pod, or the objects around it.
pub(crate) trait SceneRule:
    Described + Default + DeserializeOwned + JsonSchema + std::fmt::Debug + Send + Sync + 'static
{
    /// Adds the findings on the scene's workload. Unknown facts and unknown lists give none.
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>);

    /// Returns a finding of this rule, with the rule's severity.
    fn finding(workload: &Workload, subject: &str, at: Place, message: String) -> Finding {
        new_finding(&Self::INFO, &workload.object, subject, at, message)
    }
}

fn new_finding(info: &RuleInfo, object: &ObjectRef, subject: &str, at: Place, message: String) -> Finding {
    let identity = Identity { rule: info.id.into(), workload: object.clone(), subject: subject.to_owned() };
    Finding::new(identity, info.severity, at, message)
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

/// Returns false for a rule of Redis' on another server: that has the group of rules with its flavour's name.
fn applies_to(rule: &RuleInfo, workload: &Workload) -> bool {
    !workload.is_other_server() || rule.group == workload.flavour.name()
}

/// A [`SceneRule`] as a [`Check`].
#[derive(Debug)]
pub(super) struct SceneCheck<R>(pub(super) R);

impl<R: SceneRule> Check for SceneCheck<R> {
    fn check(&self, _: &Context, _: &mut Vec<Finding>, _: &Workload) {}

    fn check_unnamed(&self, _: &mut Vec<Finding>, _: &Value) {}

    fn check_scene(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        if applies_to(&R::INFO, scene.workload()) {
            self.0.check(scene, findings);
        }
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

/// Parameters that a rule does not take: the text says which, and what it takes.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct ParamError(String);

/// A line of the table of rules.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    /// What is known of it.
    pub info: &'static RuleInfo,
    build: Build,
    schema: fn(&mut SchemaGenerator) -> Schema,
    in_values: Option<InValues>,
    /// The feature of an operator that fixes its findings.
    pub(crate) feature: Option<Feature>,
    /// The harm that its findings lead to.
    pub(crate) harm: Option<Harm>,
    /// The input without which it is silent.
    pub(crate) input: Option<Input>,
    /// The findings with which its own are shown as one.
    pub(crate) same_cause: Option<SameCause>,
    /// Tells further findings that ruleset 0.3 added, where no subject does.
    is_added: Option<fn(&Finding) -> bool>,
    /// True if admission lists the namespace's Services for it, where a server has no password.
    pub(crate) lists_services: bool,
}

type Build = fn(Option<&Value>) -> Result<Box<dyn Check>, ParamError>;

impl Entry {
    /// The line of a rule.
    #[must_use]
    pub const fn new<R: Rule>() -> Self {
        Self {
            info: &R::INFO,
            build: build::<R>,
            schema: R::json_schema,
            in_values: None,
            feature: None,
            harm: None,
            input: None,
            same_cause: None,
            is_added: None,
            lists_services: false,
        }
    }

    /// Returns the line of a rule that reads a [`Scene`].
    pub(crate) const fn with_scene<R: SceneRule>() -> Self {
        Self {
            info: &R::INFO,
            build: build_with_scene::<R>,
            schema: R::json_schema,
            in_values: None,
            feature: None,
            harm: None,
            input: None,
            same_cause: None,
            is_added: None,
            lists_services: false,
        }
    }

    /// Adds the function that puts the rule's fix into the values of a chart.
    pub(crate) const fn with_values(self, in_values: InValues) -> Self {
        Self { in_values: Some(in_values), ..self }
    }

    /// Names the feature of an operator that fixes the rule's findings on a resource.
    pub(crate) const fn fixed_by(self, feature: Feature) -> Self {
        Self { feature: Some(feature), ..self }
    }

    /// Names the input without which the rule is silent.
    pub(crate) const fn reads(self, input: Input) -> Self {
        Self { input: Some(input), ..self }
    }

    /// Names the harm that the rule's findings lead to.
    pub(crate) const fn leads_to(self, harm: Harm) -> Self {
        Self { harm: Some(harm), ..self }
    }

    /// Names the findings with which the rule's own are shown as one.
    pub(crate) const fn with_cause(self, same_cause: SameCause) -> Self {
        Self { same_cause: Some(same_cause), ..self }
    }

    /// Names the findings that ruleset 0.3 added to an older rule. Until it is named, they warn at most and fail no run.
    pub(crate) const fn widened_by(self, is_added: fn(&Finding) -> bool) -> Self {
        Self { is_added: Some(is_added), ..self }
    }

    /// Has admission list the namespace's Services where a server has no password.
    pub(crate) const fn listing_services(self) -> Self {
        Self { lists_services: true, ..self }
    }

    /// Returns true if [`Entry::widened_by`] names a finding.
    pub(crate) fn is_added(&self, finding: &Finding) -> bool {
        self.is_added.is_some_and(|is_added| is_added(finding))
    }

    /// Returns the values that fix a finding of this rule.
    pub(crate) fn in_values(&self, fix: &ChartFix) -> Option<Advice> {
        self.in_values?(fix)
    }

    /// The rule with these parameters, or with its defaults.
    ///
    /// # Errors
    /// When a parameter is unknown or of the wrong type.
    pub fn build(&self, params: Option<&Value>) -> Result<Box<dyn Check>, ParamError> {
        (self.build)(params)
    }

    /// The JSON Schema of its parameters.
    #[must_use]
    pub fn schema(&self, generator: &mut SchemaGenerator) -> Schema {
        (self.schema)(generator)
    }
}

fn build<R: Rule>(params: Option<&Value>) -> Result<Box<dyn Check>, ParamError> {
    Ok(Box::new(read_params::<R>(params)?))
}

fn build_with_scene<R: SceneRule>(params: Option<&Value>) -> Result<Box<dyn Check>, ParamError> {
    Ok(Box::new(SceneCheck(read_params::<R>(params)?)))
}

fn read_params<R: Default + DeserializeOwned>(params: Option<&Value>) -> Result<R, ParamError> {
    match params {
        None => Ok(R::default()),
        Some(params) => R::deserialize(params).map_err(|error| ParamError(error.to_string())),
    }
}

/// Says what is known of a rule: the doc comment becomes its page, and its first line the summary. The fields are those of
/// [`RuleInfo`]; the first five are every rule's, the others have defaults. `struct` before the name makes the type of a
/// rule without parameters; with parameters the type is declared above.
macro_rules! rule {
    (
        $(#[doc = $doc:literal])*
        pub(crate) struct $type:ident = RuleInfo $info:tt
    ) => {
        /// No parameters.
        #[derive(Debug, Default, serde::Deserialize, schemars::JsonSchema)]
        #[serde(default, deny_unknown_fields)]
        pub(crate) struct $type {}

        $crate::rules::registry::rule! {
            $(#[doc = $doc])*
            $type = RuleInfo $info
        }
    };
    (
        #[doc = $summary:literal]
        $(#[doc = $doc:literal])*
        $type:ident = RuleInfo {
            id: $id:literal,
            group: $group:literal,
            severity: $severity:expr,
            fix: $fix:expr,
            profiles: $profiles:expr,
            $($field:ident: $value:expr,)*
        }
    ) => {
        impl $crate::rules::registry::Described for $type {
            const INFO: $crate::rules::info::RuleInfo = $crate::rules::info::RuleInfo {
                id: $id,
                group: $group,
                severity: $severity,
                summary: $summary,
                page: concat!($($doc, "\n"),*),
                fix: $fix,
                profiles: $profiles,
                $($field: $value,)*
                ..$crate::rules::info::RuleInfo::DEFAULT
            };
        }
    };
}
pub(crate) use rule;
