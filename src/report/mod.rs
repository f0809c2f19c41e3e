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
mod forecast;
mod format;
mod formats;
mod gained_namespaces;
mod gate;
mod groups;
mod inspection;
mod json;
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
mod resize;
mod rollout;
mod rule_table;
mod run;
mod saved;
mod settings;
mod shortage;
mod snapshot;
mod start_step;
mod summary;
mod tally;
mod template_owner;
mod text;
mod topics;
mod trend;
mod triage;
mod trial;
mod unjudged;
mod worse;

pub(crate) use self::baseline::Baseline;
pub use self::cases::{CaseResult, CaseResults};
pub(crate) use self::changes::{ChangeKind, Comparison, DataOutcome, RedisChange};
pub use self::checked::TextEdit;
pub(crate) use self::checked::{CheckedFinding, CheckedWorkload};
pub(crate) use self::combined::CombinedReport;
pub use self::difference::{Compared, DiffStatus, Difference};
pub(crate) use self::excerpt::{ExcerptRequest, Excerpts, extract_source_excerpts};
pub use self::format::{Format, ToJson, ToText, write};
pub use self::formats::{DifferenceFormat, Findings, FindingsFormat};
pub(crate) use self::formats::{FormatOptions, RepositoryCheckout};
pub use self::gate::Gate;
pub use self::groups::{Group, GroupBy, group};
pub(crate) use self::inspection::Model;
pub use self::json::models_schema;
pub use self::marks::{MarkedValue, MarkedWorkload, Marks};
pub(crate) use self::objects::PolicyReportObject;
pub use self::overview::Overview;
pub use self::page::Page;
pub(crate) use self::page::format_count_with_noun;
pub use self::policy_check::PolicyCheck;
pub(crate) use self::refusals::DeniedCreation;
pub use self::repair::Repair;
pub(crate) use self::resize::{ResizeCommand, describe_amounts};
pub use self::rollout::NextRollout;
pub use self::rule_table::{RulePage, RuleTable};
pub(crate) use self::run::FixDryRun;
pub(crate) use self::run::RunReport;
pub(crate) use self::saved::WorkloadSelection;
pub use self::saved::{
    BySeverity, Headroom, Inner, ReadError, SavedEdit, SavedFinding, SavedFix, SavedOrigin, SavedPeak, SavedRelated,
    SavedReport, SavedRollout, SavedServer, SavedSummary, SavedUnread, SavedWorkload,
};
pub(crate) use self::settings::{RunSettings, SavedGate};
pub(crate) use self::shortage::{BoundedServer, MemoryShortage};
pub(crate) use self::start_step::StartStep;
pub(crate) use self::summary::ChangesSinceReport;
pub(crate) use self::template_owner::TemplateOwner;
pub(crate) use self::text::{MAX_WORKLOADS_IN_FULL, ReportText, ShortText};
pub use self::text::{notice_page, page};
pub(crate) use self::topics::ExplainPage;
pub use self::trend::TrendPoint;
pub(crate) use self::triage::{
    AdoptionState, Incident, IncidentKind, LocalPasswordSource, LoweredLimit, MemoryPlan, MoreMemory, ReadinessBlocker,
    SuggestedCommandBuilder, WorkloadHistory, kubectl_short_kind,
};
pub(crate) use self::trial::TrialWithSettings;
pub use self::trial::{
    ApplyResult, Denial, ObjectChange, Remark, StoredAs, Trial, TrialCounts, TrialEvent, TrialInput, TrialStage,
    TriedObject, WebhookEffect,
};
pub(crate) use self::unjudged::Strictness;
