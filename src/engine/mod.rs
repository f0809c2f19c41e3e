//! Decides whether an object is admitted, patched, warned of or denied. It does no I/O: an object that is not in the
//! inventory is unknown.
//!
//! | where | what |
//! |---|---|
//! | `verdict` | the request and answer types that the doors use |
//! | `resource` | the input: an object with its components; a plain workload has one |
//! | `request/` | the kind of a request, the objects that it affects, and the look-ups that it needs |
//! | `history` | all that is known of the workload's past |
//! | `findings/` | runs a policy's rules on a workload |
//! | `bound/` | chooses a server's maxmemory |
//! | `assess/` | evaluates the findings of all components and withholds unsafe fixes, for every door |
//! | `capacity/` | checks that quotas and nodes allow the memory that a fix or an update adds |
//! | `mutate/` | the patch |
//! | `validate/` | denials and warnings: the caps of each door, the ratchet |
//! | `operator/` | fixes as fields of an operator's resource |
//! | `message/` | the texts of warnings and denials |
//! | `measured_server` | whether the measurement of an adopted server still holds |
//! | `notices` | the messages for clients that don't show warnings |
//! | `decide`, `answer`, `resolve` | turn a review into its verdict; [`Resolution`] runs the rounds of look-ups |
//! | `failed_lookups` | answers `try again` to a create that depends on a failed look-up |
//! | `planned` | expands plans before a review, and stores owned values as a plan after a mutation |
//! | `signs` | whether an object that is too large to review shows a server |
//! | `simulate` | calls both webhooks for one object, as the API server does |
//! | `judge/` | findings for manifests and stored objects, outside an admission request: [`judge()`] |

mod adoption;
mod answer;
mod assess;
mod bound;
mod capacity;
mod changes;
mod children;
mod decide;
mod drift;
mod failed_lookups;
mod findings;
mod history;
mod judge;
mod late_start;
mod measured_server;
mod message;
mod mutate;
mod notices;
mod operator;
mod planned;
mod purpose;
mod renamed;
mod request;
mod resize;
mod resolve;
mod resource;
mod signs;
mod simulate;
#[cfg(test)]
pub(crate) mod testing;
mod unread_config;
mod validate;
mod verdict;

pub(crate) use self::adoption::{PendingAdoption, takes_adopted_maxmemory};
pub(crate) use self::changes::{changed_paths, differ_only_in_owned_values};
pub(crate) use self::children::OwnerRelation;
pub(crate) use self::drift::{COMPARE_OPTIONS, Drift, SERVER_SIDE_DIFF};
pub(crate) use self::judge::alternatives::{Alternative, FixTrust};
pub(crate) use self::judge::change::judge_manifest_change;
#[doc(hidden)]
pub use self::judge::exceptions::exception_findings;
pub(crate) use self::judge::fixable::{FixableFinding, find_fixable_finding_on_new_service, list_fixable_findings};
pub(crate) use self::judge::ignore::{
    IGNORE_REASON, ignore_item_matches_rule, is_ignorable_rule_id, read_ignore_reason, read_ignored_rule_ids,
    shorten_ignore_reason,
};
pub(crate) use self::judge::ignore::{
    extend_ignore_annotation, renew_ignore_reason, set_ignore_annotation, unknown_words,
};
pub(crate) use self::judge::provenance::Provenance;
pub(crate) use self::judge::resource::{
    ResourceComponent, deduplicate_unused_ignore_findings, is_from_live_server_query, judge_component,
};
pub use self::judge::workload::judge;
pub(crate) use self::late_start::LateStart;
pub(crate) use self::measured_server::MeasuredServer;
pub(crate) use self::message::redactor::Redactor;
pub(crate) use self::message::{ReportedFinding, group_findings};
pub(crate) use self::notices::Notices;
pub(crate) use self::operator::preserve::restarts_component;
pub(crate) use self::purpose::{find_purpose_outside_admission, list_all_service_names, list_client_service_names};
pub(crate) use self::request::intent::{OPT_OUT, is_opted_out};
pub(crate) use self::request::maker::Maker;
#[doc(hidden)]
pub use self::request::maker::usual_user;
pub(crate) use self::request::maker::{find_managing_owner_kind, with_operator_settings_unknown};
pub(crate) use self::request::related::is_externally_reachable_service;
pub(crate) use self::request::sender::Sender;
#[doc(hidden)]
pub use self::resolve::{Resolution, Step, WorkloadCache};
pub(crate) use self::signs::has_sign_of_redis;
pub(crate) use self::simulate::{
    Outcome, Simulation, simulate_admission, with_adopt_annotation, without_recorded_limits,
};
pub(crate) use self::unread_config::find_overriding_maxmemory;
pub(crate) use self::validate::next_rollout::with_pod_restart_change;
pub(crate) use self::validate::unknown_images::advise_images_entry;
pub(crate) use self::verdict::FIXED_RULES_ANNOTATION;
pub use self::verdict::Judged;
pub(crate) use self::verdict::ObjectPatch;
#[doc(hidden)]
pub use self::verdict::{Hook, Operation, Request, Verdict};
