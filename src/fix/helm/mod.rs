//! Fixes Helm releases in the files that users edit: values files, the values of a HelmRelease or an Application, and
//! the templates of the repository's own charts.
//!
//! The fixes are first planned on the rendered manifests. For each fix, an edit of the source files is then guessed,
//! and kept only if rendering the chart again gives the planned result.
//!
//! | file | job |
//! |---|---|
//! | `run`, `search` | iterates over the releases, and over the candidate edits for each |
//! | `state` | plans the fixes of one rendering |
//! | `options`, `attempt`, `keys`, `template` | guesses the values or template lines that implement a fix |
//! | `own_chart`, `hazard` | keeps an edit of a chart safe for releases with other values |
//! | `amount`, `follow` | finds the value that sets a memory limit, and derives maxmemory from it in the template |
//! | `sizes` | keeps a limit, its request and its maxmemory in one file |
//! | `opstree` | names the values of OpsTree's charts |
//! | `value_edits` | sets the values that the advice for a known chart names |
//! | `prover` | renders every release that reads an edited file |
//! | `unwritable` | the reasons that an edit is not written |
//! | `values`, `document`, `drafts` | finds the document that takes a value, and edits its text |
//! | `outline`, `masked`, `tree` | reads templates and trees of values |

mod amount;
mod attempt;
mod document;
mod drafts;
mod follow;
mod hazard;
mod keys;
mod masked;
mod opstree;
mod options;
mod outline;
mod own_chart;
mod prover;
mod purpose;
mod run;
mod search;
mod sizes;
mod state;
mod template;
mod tree;
mod unwritable;
mod value_edits;
mod values;

pub(crate) use self::run::fix_releases;
pub(crate) use self::value_edits::apply_value_edits;
