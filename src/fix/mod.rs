//! `plimsoll fix`: applies the fixes of findings to manifests, overlays and Helm values.
//!
//! | file | job |
//! |---|---|
//! | `selection` | chooses among the alternatives of a finding, by their trust |
//! | `plan`, `round`, `apply` | applies the chosen alternatives to the objects in memory, fixes first |
//! | `danger`, `hold` | judges the result as `check --before` does, and plans again without harmful changes |
//! | `consent` | adds the annotation with which a released edit passes `check --before` |
//! | `restart`, `measure` | detects a needless restart, and prints how to check memory use before a new limit |
//! | `left`, `next_run` | lists the findings that stay unfixed, and the commands that write withheld changes |
//! | `server` | tells deployed servers of one name or one manifest apart |
//! | `directive`, `words` | chooses where a directive is written, and finds its present value in a text |
//! | `file` | writes the changed objects into the text of their file, and parses the result again |
//! | `cause` | the reasons that a file is refused |
//! | `sealed` | refuses the files that another tool seals or generates |
//! | `run` | plans again without the files that are refused |
//! | `helm/`, `helm_charts`, `unwritten`, `combine` | edits the values and templates of Helm releases |
//! | `proof`, `plumbing` | compares a rendering before and after an edit of its sources |
//! | `growth`, `withheld` | sums the added memory, and keeps large steps and `save ""` out of files |
//! | `waiting` | finds the servers that wait for a memory limit |
//! | `project` | fixes the plain manifests and the overlays of a repository, and lists the fixes that are left |
//! | `overlays`, `unproved_patch` | edits bases and patches and adds patches, or prints one to paste |
//! | `owned_values` | converts the webhook's changes to Helm values |
//! | `replace` | replaces a file on disk |
//! | `diff`, `summary`, `held` | the output |

mod apply;
mod cause;
mod combine;
mod consent;
mod danger;
mod diff;
mod directive;
mod file;
mod finding_id;
mod growth;
mod hashes;
mod held;
mod helm;
mod helm_charts;
mod helm_rehearsal;
mod hold;
#[cfg(test)]
#[path = "../../tests/advice/mod.rs"]
mod law;
mod left;
mod measure;
mod next_run;
mod overlays;
mod owned_values;
mod plan;
mod plumbing;
mod project;
mod proof;
mod replace;
mod restart;
mod round;
mod run;
mod sealed;
mod selection;
mod server;
mod summary;
mod unproved_patch;
mod unwritten;
mod verdict;
mod waiting;
mod withheld;
mod words;

pub(crate) use self::diff::write_redacted_diff;
pub(crate) use self::held::FixCommandLine;
pub(crate) use self::helm_rehearsal::refuse_commands_that_write_nothing;
pub(crate) use self::hold::list_withheld_fixes;
pub(crate) use self::owned_values::{OwnedValuesForHelm, convert_owned_values_to_helm_values};
pub(crate) use self::project::fix_project;
pub(crate) use self::run::{FixRunOutcome, fix_manifests};
pub(crate) use self::sealed::has_generated_header;
pub(crate) use self::selection::{FixSelection, format_workload_argument};
pub(crate) use self::server::{Ambiguity, AmbiguousServers, DeployedServer};
pub(crate) use self::summary::{SummaryTense, write_summary};
pub(crate) use self::waiting::{find_servers_awaiting_memory_limit, has_server_to_bound};
