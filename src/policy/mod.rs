//! What people decided: profiles, policies, exceptions and custom rules. [`Policies`] holds what was loaded and says
//! which policy holds for a workload.

pub(crate) mod action;
pub(crate) mod api;
pub(crate) mod custom_rules;
mod defaults;
mod enforce_label;
pub(crate) mod exception;
mod exception_state;
mod exception_warnings;
mod ignored;
mod installed;
mod model;
mod profiles;
mod purposes;
mod reach;
mod review;
mod ruleset_source;
mod set;
mod sources;

pub use self::action::{Action, Mode};
pub use self::api::crd::custom_resource_definitions;
pub use self::api::matching::{Labels, Target, labels_of};
pub(crate) use self::api::schema::WriteTo;
pub use self::api::schema::{DeliveryMode, EXCEPTION_DAYS, GROUP, MAX_EXCEPTION_DAYS, OnBudget, OnError, Replaces};
pub use self::api::typed::Typed;
pub use self::custom_rules::Condition;
pub(crate) use self::custom_rules::Facts;
pub(crate) use self::defaults::Defaults;
pub(crate) use self::enforce_label::{EnforceLabel, MODE_LABEL, explain_idle_label};
pub use self::exception::Exception;
pub(crate) use self::exception_state::exception_findings;
pub(crate) use self::ignored::Ignored;
pub(crate) use self::installed::Installed;
pub use self::model::Policy;
pub(crate) use self::model::RuleSetting;
pub(crate) use self::profiles::ALL_PROFILE_NAMES;
pub use self::profiles::PROFILE_NAMES;
pub(crate) use self::purposes::{Declaration, RepositoryPurposes, ServiceAddress};
pub(crate) use self::reach::Reach;
pub use self::review::{InactiveError, Reviewed};
pub(crate) use self::ruleset_source::RulesetSource;
pub use self::set::Policies;
pub use self::sources::Refused;
