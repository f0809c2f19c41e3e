//! Loads profiles, policies, exceptions and custom rules. [`Policies`] contains them, and finds a workload's policy.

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
mod memory_size;
mod model;
mod profiles;
mod purposes;
mod reach;
mod review;
mod ruleset;
mod set;
mod shadowing;
mod sources;

pub use self::action::Action;
#[doc(hidden)]
pub use self::action::Mode;
#[doc(hidden)]
pub use self::api::crd::custom_resource_definitions;
pub(crate) use self::api::images::ImageAlias;
#[doc(hidden)]
pub use self::api::matching::{Labels, Target, labels_of};
pub(crate) use self::api::schema::FixDestination;
pub(crate) use self::api::schema::OnRecovery;
pub(crate) use self::api::schema::{
    DeliveryMode, EXCEPTION_DAYS, GROUP, MAX_EXCEPTION_DAYS, OnBudget, OnError, Replaces,
};
pub(crate) use self::api::typed::Typed;
#[doc(hidden)]
pub use self::custom_rules::Condition;
pub(crate) use self::custom_rules::CustomRuleInput;
pub(crate) use self::defaults::InstallationDefaults;
pub(crate) use self::enforce_label::{EnforceLabel, MODE_LABEL, message_if_mode_label_has_no_effect};
pub(crate) use self::exception::Exception;
pub(crate) use self::exception_state::report_expired_expiring_and_unused_exceptions;
pub(crate) use self::ignored::IgnoredRule;
pub(crate) use self::installed::InstalledWebhookSettings;
pub(crate) use self::memory_size::{DefaultMemory, MemorySize};
pub(crate) use self::model::Policy;
pub(crate) use self::model::RuleSetting;
pub(crate) use self::profiles::DEFAULT_PROFILE;
#[doc(hidden)]
pub use self::profiles::PROFILE_NAMES;
pub(crate) use self::purposes::{NetworkPolicyInFile, PurposeDeclaration, RepositoryPurposes, ServiceAddress};
pub(crate) use self::reach::WebhookNamespaceSelectors;
pub(crate) use self::review::Reviewed;
pub(crate) use self::ruleset::Ruleset;
pub use self::set::Policies;
pub(crate) use self::set::ShownAdvice;
pub(crate) use self::sources::Refused;
