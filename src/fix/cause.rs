//! The reasons why `plimsoll fix` refuses to edit a file.

use std::io;
use std::sync::Arc;

use crate::kubernetes::ObjectRef;
use crate::policy::Ruleset;
use crate::yaml::{Diagnostic, EditError, InvalidBytes};

/// The reason why a file is not edited. The message is printed after the file's name.
#[derive(Debug, thiserror::Error)]
pub(super) enum FileRefusal {
    #[error("it changed after it was read; run `plimsoll fix` again")]
    ChangedMeanwhile,
    #[error("its edit goes with that of {0}")]
    GoesWith(Arc<str>),
    #[error(transparent)]
    Encoding(InvalidBytes),
    #[error("it is not a regular file; pipe it into `{}`", format_stream_command())]
    NotRegular,
    #[error("it is a template of a Helm chart; use `{}` as a post-renderer", format_stream_command())]
    Template,
    #[error("SOPS has encrypted it, and its MAC covers the plain values too")]
    Encrypted,
    #[error("it is signed")]
    Signed,
    #[error("its first comments say that it is generated")]
    GeneratedHeader,
    #[error(".gitattributes says that it is generated")]
    GeneratedAttribute,
    #[error("{0} builds on it, and may set another memory size or purpose; name that folder too")]
    UnnamedOverlay(String),
    #[error("two fixes change one document of it; run `plimsoll fix` again")]
    TwoFixes,
    #[error("{0} and {1} are one file, but need different fixes")]
    TwoNames(Arc<str>, Arc<str>),
    #[error("{workload}: the fix of {rule} has no effect here")]
    NoEffect { workload: Box<ObjectRef>, rule: String },
    #[error("a merge key (`<<`) may override the fix")]
    MergeKey,
    #[error(transparent)]
    Edit(EditError),
    #[error(transparent)]
    Io(#[from] io::Error),
}

impl FileRefusal {
    /// Returns the "not fixed" diagnostic for `file`, with advice if there is any.
    pub(super) fn to_diagnostic(&self, file: &str) -> Diagnostic {
        let refusal = Diagnostic::of_file(file, format!("not fixed: {self}"));
        let help = match self {
            Self::Encrypted => "make the changes with `sops edit`",
            Self::Signed => "change its source, and sign it again",
            Self::GeneratedHeader | Self::GeneratedAttribute => {
                &format!("change its source, or pipe it through `{}`", format_stream_command())
            }
            Self::MergeKey => "put it first in its mapping, or write its values out",
            Self::Edit(EditError::SharedByAnchor { .. }) => "write it out there, or make the change by hand",
            Self::Edit(EditError::UnsupportedLayout) => "make the changes that `plimsoll check` names by hand",
            _ => return refusal,
        };
        refusal.with_help(help)
    }
}

pub(super) fn format_stream_command() -> String {
    format!("plimsoll fix - --ruleset {}", Ruleset::CURRENT)
}
