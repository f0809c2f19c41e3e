//! The table of rules. A rule's doc comment is its page: `rule!` captures it.

use schemars::{Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::before::ChangeHarm;
use super::chart_fix::{Advice, ChartFix, InValues};
use super::harm::Harm;
use super::info::RuleInfo;
use super::input::Input;
use super::public_rule::{Check, Exported, Imported, Rule};
use super::rule::{ConfiguredRule, ModelRule, SceneCheck, SceneRule};
use super::same_cause::SameCause;
use crate::operators::Feature;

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
    /// True if admission lists the namespace's Services for it, where a server has no password.
    pub(crate) lists_services: bool,
    /// True if its advice is about the container's requests and limits, or derived from them.
    pub(crate) follows_resources: bool,
    /// True if its findings matter only for data that must survive a restart.
    pub(crate) is_about_durability: bool,
    /// The harm that it finds in a change; `None` unless it compares two states for `check --before`.
    pub(crate) change_harm: Option<ChangeHarm>,
}

type Build = fn(Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError>;

impl Entry {
    /// The line of a rule.
    #[must_use]
    pub const fn new<R: Rule>() -> Self {
        Self::with_builder(&R::INFO, build_public::<R>, R::json_schema)
    }

    /// Returns the line of a rule that needs only the model.
    pub(crate) const fn with_model<R: ModelRule>() -> Self {
        Self::with_builder(&R::INFO, build_with_model::<R>, R::json_schema)
    }

    /// Returns the line of a rule that reads a scene.
    pub(crate) const fn with_scene<R: SceneRule>() -> Self {
        Self::with_builder(&R::INFO, build_with_scene::<R>, R::json_schema)
    }

    const fn with_builder(info: &'static RuleInfo, build: Build, schema: fn(&mut SchemaGenerator) -> Schema) -> Self {
        Self {
            info,
            build,
            schema,
            in_values: None,
            feature: None,
            harm: None,
            input: None,
            same_cause: None,
            lists_services: false,
            follows_resources: false,
            is_about_durability: false,
            change_harm: None,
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

    /// Says that the rule's advice is about the container's requests and limits, or derived from them.
    pub(crate) const fn following_resources(self) -> Self {
        Self { follows_resources: true, ..self }
    }

    /// Has `check --before` run the rule on each changed workload.
    pub(crate) const fn judging_changes(self, harm: ChangeHarm) -> Self {
        Self { change_harm: Some(harm), ..self }
    }

    /// Spares caches the rule's findings, unless the policy denies them.
    pub(crate) const fn about_durability(self) -> Self {
        Self { is_about_durability: true, ..self }
    }

    /// Has admission list the namespace's Services where a server has no password.
    pub(crate) const fn listing_services(self) -> Self {
        Self { lists_services: true, ..self }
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
        Ok(Box::new(Exported(self.configure(params)?)))
    }

    /// Returns the same rule as the engine runs it.
    pub(crate) fn configure(&self, params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
        (self.build)(params)
    }

    /// The JSON Schema of its parameters.
    #[must_use]
    pub fn schema(&self, generator: &mut SchemaGenerator) -> Schema {
        (self.schema)(generator)
    }
}

fn build_public<R: Rule>(params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
    Ok(Box::new(Imported(Box::new(read_params::<R>(params)?))))
}

fn build_with_model<R: ModelRule>(params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
    Ok(Box::new(read_params::<R>(params)?))
}

fn build_with_scene<R: SceneRule>(params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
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
        impl $crate::rules::rule::Described for $type {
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
