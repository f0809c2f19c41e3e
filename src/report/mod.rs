//! Defines the results of the commands as data, and writes them in each format (`text/`, `json/`, `formats/`).
//!
//! The module `run` has the report of `check` and `audit`, and `saved/` has the JSON form of that report.

mod baseline;
mod cases;
mod causes;
mod changes;
mod checked;
mod combined;
mod difference;
mod excerpt;
mod first_step;
mod forecast;
mod format;
mod formats;
mod gained_namespaces;
mod gate;
mod groups;
mod inspection;
mod json;
mod log_safe;
mod marks;
mod numbered;
mod objects;
mod overview;
mod page;
mod pairing;
mod policy_check;
mod refusals;
mod repair;
mod repeats;
mod rollout;
mod rule_table;
mod run;
mod saved;
mod settings;
mod snapshot;
mod summary;
mod tally;
mod text;
mod topics;
mod trend;
mod triage;
mod trial;
mod unjudged;
mod worse;

pub(crate) use self::baseline::Baseline;
pub(crate) use self::cases::{CaseResult, CaseResults};
pub(crate) use self::changes::Comparison;
pub(crate) use self::checked::TextEdit;
pub(crate) use self::checked::{CheckedFinding, CheckedWorkload};
pub(crate) use self::combined::CombinedReport;
pub(crate) use self::difference::Difference;
pub(crate) use self::excerpt::{ExcerptRequest, Excerpts, extract_source_excerpts};
pub(crate) use self::first_step::FirstStep;
pub(crate) use self::format::{Format, ToJson, ToText, write, write_terminal_safe_json};
pub(crate) use self::formats::{DifferenceFormat, Findings, FindingsFormat};
pub(crate) use self::formats::{FormatOptions, RepositoryCheckout};
pub(crate) use self::gate::Gate;
pub(crate) use self::groups::{Group, GroupBy, group};
pub(crate) use self::inspection::Model;
pub use self::json::models_schema;
pub(crate) use self::log_safe::{Escape, LogSafe, holds_ci_command};
pub(crate) use self::marks::{MarkedWorkload, Marks, find_old_and_new_timeout_seconds};
pub(crate) use self::objects::PolicyReportObject;
pub(crate) use self::overview::Overview;
pub(crate) use self::page::Page;
pub(crate) use self::page::format_count_with_noun;
pub(crate) use self::policy_check::PolicyCheck;
pub(crate) use self::refusals::DeniedCreation;
pub(crate) use self::repair::Repair;
pub(crate) use self::rollout::NextRollout;
pub(crate) use self::rule_table::{RulePage, RuleTable};
pub(crate) use self::run::FixDryRun;
pub(crate) use self::run::RunReport;
pub(crate) use self::saved::WorkloadSelection;
pub(crate) use self::saved::{BySeverity, Headroom, SavedReport};
pub(crate) use self::settings::{RunSettings, SavedGate};
pub(crate) use self::summary::ChangesSinceReport;
pub(crate) use self::text::{MAX_WORKLOADS_IN_FULL, ReportText, ShortText};
pub use self::text::{notice_page, page};
pub(crate) use self::topics::ExplainPage;
pub(crate) use self::trend::TrendPoint;
pub(crate) use self::triage::{
    AdoptionState, AuditNextStep, DataGrowthOutlook, FailedProbe, Incident, IncidentKind, LoweredLimit, MemoryPlan,
    MoreMemory, ReadinessBlocker, RiskAssessment, WorkloadHistory, WorkloadRisk, find_harm_of_rule,
    find_high_severity_finding, list_unsuppressed_known_findings,
};
pub(crate) use self::trial::TrialWithSettings;
pub(crate) use self::trial::{
    ApplyResult, Denial, ObjectChange, Remark, StoredAs, Trial, TrialCounts, TrialEvent, TrialInput, TrialStage,
    TriedObject, WebhookEffect,
};
pub(crate) use self::unjudged::Strictness;
