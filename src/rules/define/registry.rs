//! The entries of the rule registry, and the `rule!` macro, which turns a rule's doc comment into its documentation
//! page.

use schemars::{Schema, SchemaGenerator};
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::define::configured::ConfiguredRule;
use crate::rules::define::info::RuleInfo;
use crate::rules::define::rule::{ModelRule, SceneRule, SceneRuleAdapter};

/// The error for invalid rule parameters. Its message names the invalid parameter and what the rule accepts.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ParamError(String);

/// One rule in the registry: its metadata, its constructor and the schema of its parameters.
#[derive(Debug, Clone, Copy)]
pub struct Entry {
    /// The rule's metadata, such as its id and severity.
    pub info: &'static RuleInfo,
    build: RuleConstructor,
    schema: fn(&mut SchemaGenerator) -> Schema,
}

type RuleConstructor = fn(Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError>;

impl Entry {
    /// Returns the registry entry for a rule that needs only the model.
    pub(crate) const fn for_model_rule<R: ModelRule>() -> Self {
        Self { info: &R::INFO, build: build_model_rule::<R>, schema: R::json_schema }
    }

    /// Returns the registry entry for a rule that reads a scene.
    pub(crate) const fn for_scene_rule<R: SceneRule>() -> Self {
        Self { info: &R::INFO, build: build_scene_rule::<R>, schema: R::json_schema }
    }

    /// Returns advice on the Helm values that fix a finding of this rule; `None` if there is none for the chart.
    pub(crate) fn advise_chart_values(&self, fix: &ChartFix) -> Option<HelmAdvice> {
        match self.info.in_values {
            Some(in_values) => in_values(fix),
            None => fix
                .translate_fix_to_helm_advice()
                .or_else(|| fix.note_referring_to_key_for_topic(self.info.chart_topic?)),
        }
    }

    /// Builds the rule with these parameters, or with its defaults if `params` is `None`.
    pub(crate) fn build(&self, params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
        (self.build)(params)
    }

    /// Returns the JSON Schema of the rule's parameters.
    #[must_use]
    pub(crate) fn schema(&self, generator: &mut SchemaGenerator) -> Schema {
        (self.schema)(generator)
    }
}

fn build_model_rule<R: ModelRule>(params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
    Ok(Box::new(deserialize_params_or_default::<R>(params)?))
}

fn build_scene_rule<R: SceneRule>(params: Option<&Value>) -> Result<Box<dyn ConfiguredRule>, ParamError> {
    Ok(Box::new(SceneRuleAdapter(deserialize_params_or_default::<R>(params)?)))
}

fn deserialize_params_or_default<R: Default + DeserializeOwned>(params: Option<&Value>) -> Result<R, ParamError> {
    match params {
        None => Ok(R::default()),
        Some(params) => R::deserialize(params).map_err(|error| ParamError(error.to_string())),
    }
}

/// Declares a rule. The doc comment becomes the rule's documentation page, and its first line the summary.
///
/// The first five fields of [`RuleInfo`] are required; the others have defaults.
/// With `struct` before the name, the macro also defines an empty type for a rule without parameters. A rule with
/// parameters declares its type above the macro call.
macro_rules! rule {
    (
        $(#[doc = $doc:literal])*
        pub(crate) struct $type:ident = RuleInfo $info:tt
    ) => {
        /// No parameters.
        #[derive(Debug, Default, serde::Deserialize, schemars::JsonSchema)]
        #[serde(default, deny_unknown_fields)]
        pub(crate) struct $type {}

        $crate::rules::define::registry::rule! {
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
        impl $crate::rules::define::rule::Described for $type {
            const INFO: $crate::rules::define::info::RuleInfo = $crate::rules::define::info::RuleInfo {
                id: $id,
                group: $group,
                severity: $severity,
                summary: $summary,
                page: concat!($($doc, "\n"),*),
                fix: $fix,
                profiles: $profiles,
                $($field: $value,)*
                ..$crate::rules::define::info::RuleInfo::DEFAULT
            };
        }
    };
}
pub(crate) use rule;
