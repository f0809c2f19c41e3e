//! Checks one redis.conf directive against each release that a server's image may contain. Some releases may accept the
//! directive while others refuse it.

use super::additions::DirectiveOfUnlistedRelease;
use super::line::{QuoteSyntax, split_line_with_quote_syntax};
use super::loaded::ProblemKind;
use super::malformed::{is_invalid_even_in_future_releases, looks_like_directive_name_or_enum_value};
use super::refused::DirectiveError;
use super::server::{ModuleDirectiveLikelihood, Server, VersionKnowledge};
use super::value;
use super::versions::{
    DirectiveSpec, ModuleDirectiveNames, ReleaseSet, directive_name, find_version_table_rows_of_directive,
};

/// The Redis server or Sentinel against whose possible releases the directives of a configuration are checked.
pub(crate) struct TargetServer<'a> {
    pub(crate) server: &'a Server,
    /// The releases to check against: a group of the server's possible releases that all parse its command line
    /// identically.
    pub(crate) releases: ReleaseSet,
    pub(crate) is_sentinel: bool,
}

/// The combined result of checking one directive against all possible releases of a server.
#[derive(Default)]
pub(crate) struct DirectiveCheckResult {
    /// The directive as the newest accepting release parses it; `None` if no release accepts it.
    pub(crate) accepted: Option<AcceptedDirective>,
    /// The error to report because a possible release refuses the directive; `None` if there is nothing to report.
    pub(crate) refused: Option<DirectiveError>,
    /// True if all releases in `versions.txt` refuse the directive, but a newer release may accept it.
    pub(crate) needs_newer_release: bool,
}

/// A directive that a release accepts, with the words of its value.
pub(crate) enum AcceptedDirective {
    /// A directive of Redis itself, not of a module, with its row in `versions.txt` and the words of its value.
    BuiltIn(&'static DirectiveSpec, Vec<Vec<u8>>),
    /// A directive that belongs to a Redis module, with the words of its value.
    OfModule(Vec<Vec<u8>>),
    /// A directive that only releases missing from `versions.txt` accept, with its canonical name and its value.
    Added(&'static str, Vec<Vec<u8>>),
    /// A directive that the server accepts and ignores.
    Ignored,
}

impl DirectiveCheckResult {
    fn mark_error_as_maybe_valid_in_newer_release(&mut self) {
        let Some(refused) = self.refused.as_mut().filter(|refused| refused.certain) else { return };
        refused.certain = false;
        refused.message = match refused.kind {
            ProblemKind::UnknownDirective => "not a directive, unless a newer release has added it".to_owned(),
            _ => format!("{}, unless a newer release takes more", refused.message),
        };
        self.needs_newer_release = true;
    }

    /// Marks the directive as accepted if the image tag certainly has `addition`, a directive or value from a release
    /// that `versions.txt` lacks. Otherwise rewrites the error to name the releases that have it.
    fn accept_if_tag_supports_else_name_releases_in_error(
        &mut self,
        server: &Server,
        addition: &DirectiveOfUnlistedRelease,
        value_words: Vec<Vec<u8>>,
    ) {
        if server.certainly_supports_directive(addition) {
            self.accepted = Some(AcceptedDirective::Added(addition.name, value_words));
            self.refused = None;
        } else if let Some(refused) = &mut self.refused {
            refused.message = format!("this line is known only from {addition}");
        }
    }
}

impl TargetServer<'_> {
    /// Checks the directive `name`, which must be in lower case, with the value `value_words` against each possible
    /// release.
    pub(crate) fn check_directive_in_all_possible_releases(
        &self,
        name: &str,
        value_words: &[Vec<u8>],
    ) -> DirectiveCheckResult {
        let mut answers = PerReleaseCheckResults::default();
        let mut known = ReleaseSet::NONE;
        let mut may_be_newer = false;
        let non_splitting = ReleaseSet::matching(|release| !release.splits_single_argument);
        let with_open_quotes = ReleaseSet::matching(|release| release.quotes == QuoteSyntax::Open);
        for directive in find_version_table_rows_of_directive(name) {
            let releases = directive.releases.intersection(self.releases);
            known = known.union(releases);
            let with_closed_quotes = releases.difference(non_splitting).difference(with_open_quotes);
            let groups = [
                (with_closed_quotes, Some(QuoteSyntax::Closed)),
                (releases.difference(non_splitting).intersection(with_open_quotes), Some(QuoteSyntax::Open)),
                (releases.intersection(non_splitting), None),
            ];
            for (group, split_quotes) in groups {
                if !group.is_empty() {
                    let parsed = split_and_validate_directive_value(directive, value_words, split_quotes);
                    may_be_newer |=
                        parsed.is_err() && !is_invalid_even_in_future_releases(&directive.kind, value_words);
                    answers.add_result_of_releases(
                        group,
                        parsed.map(|value_words| AcceptedDirective::BuiltIn(directive, value_words)),
                    );
                }
            }
        }
        may_be_newer |=
            known.is_empty() && !value_words.is_empty() && looks_like_directive_name_or_enum_value(name.as_bytes());
        let added = DirectiveOfUnlistedRelease::find_by_name_and_value(directive_name(name), value_words)
            .map(|addition| (addition, value_words.to_vec()));
        let unknown = self.releases.difference(known);
        if !unknown.is_empty() {
            self.add_results_for_releases_lacking_directive(name, value_words.to_vec(), unknown, &mut answers);
        }
        let mut answer = answers.into_overall_result_for_server(self.server);
        if name.contains([':', '='])
            && let Some(refused) = &mut answer.refused
        {
            // No version has a directive with `:` or `=` in its name, so the error is certain.
            refused.certain = true;
        }
        if may_be_newer && !self.server.is_covered_by_table {
            answer.mark_error_as_maybe_valid_in_newer_release();
        }
        if let Some((addition, value_words)) = added {
            answer.accept_if_tag_supports_else_name_releases_in_error(self.server, addition, value_words);
        }
        answer
    }

    fn add_results_for_releases_lacking_directive(
        &self,
        name: &str,
        value_words: Vec<Vec<u8>>,
        releases_lacking_directive: ReleaseSet,
        results: &mut PerReleaseCheckResults,
    ) {
        // A Sentinel loads no modules, so it ignores an unknown directive in releases that let modules define any name.
        let ignoring = releases_lacking_directive.intersection(ReleaseSet::matching(|release| {
            self.is_sentinel && release.modules == ModuleDirectiveNames::Any
        }));
        let refusing = if value_words.is_empty() {
            releases_lacking_directive
        } else {
            releases_lacking_directive.difference(ignoring)
        };
        if refusing != releases_lacking_directive {
            results.add_result_of_releases(ignoring, Ok(AcceptedDirective::Ignored));
        }
        if refusing.is_empty() {
            return;
        }
        let module = if value_words.is_empty() {
            None
        } else {
            self.server.check_if_directive_may_belong_to_module(refusing, name)
        };
        let is_dotted = name.contains('.');
        let answer = match module {
            Some(ModuleDirectiveLikelihood::Bundled) => Ok(AcceptedDirective::OfModule(value_words)),
            Some(ModuleDirectiveLikelihood::Possible) if is_dotted => Ok(AcceptedDirective::OfModule(value_words)),
            Some(ModuleDirectiveLikelihood::Possible) => {
                Err(self.unknown_directive_error("; a module may know it", false))
            }
            None if name.contains('=') => Err(equals_sign_in_name_error()),
            None => Err(self.unknown_directive_error("", true)),
        };
        results.add_result_of_releases(refusing, answer);
    }

    fn unknown_directive_error(&self, message_suffix: &str, certain: bool) -> DirectiveError {
        let message = format!("not a directive of {}{message_suffix}", self.server.display_name());
        DirectiveError { kind: ProblemKind::UnknownDirective, message, certain }
    }
}

/// Returns the error for an option such as `--maxmemory=1gb`, which Redis reads as a single word.
fn equals_sign_in_name_error() -> DirectiveError {
    let message = "write it and its value as two words, without `=`".to_owned();
    DirectiveError { kind: ProblemKind::UnknownDirective, message, certain: true }
}

/// Validates `value_words` and returns them. If the directive takes several words and gets only one, that word is first
/// split using the quote syntax `split_quotes`, unless that is `None`.
fn split_and_validate_directive_value(
    directive: &DirectiveSpec,
    value_words: &[Vec<u8>],
    split_quotes: Option<QuoteSyntax>,
) -> Result<Vec<Vec<u8>>, DirectiveError> {
    let is_multi = directive.kind.takes_multiple_words();
    if !is_multi && value_words.len() != 1 {
        return Err(DirectiveError::wrong_argument_count(explain_why_value_is_not_one_word(value_words)));
    }
    let mut value_words = value_words.to_vec();
    if is_multi
        && let Some(quotes) = split_quotes
        && let [word] = value_words.as_slice()
        && !word.is_empty()
    {
        value_words = split_line_with_quote_syntax(word, quotes)
            .map_err(|_| DirectiveError::wrong_argument_count("unbalanced quotes in its value"))?;
    }
    value::validate_directive_value(&directive.kind, &value_words)
        .map_err(|error| DirectiveError::certain_invalid_value(error.to_string()))?;
    Ok(value_words)
}

/// Returns the message for a directive that takes one word but got none or several. The message quotes no word, because
/// a word may be a password.
fn explain_why_value_is_not_one_word(words: &[Vec<u8>]) -> &'static str {
    let any_starts_with = |start: &[u8]| words.iter().any(|word| word.starts_with(start));
    if words.is_empty() {
        "its value is missing"
    } else if any_starts_with(b"#") {
        "it takes one value, and a comment needs a line of its own"
    } else if any_starts_with(b"--") {
        "it takes one value, and the next option counts as another: write each option and its value as two arguments"
    } else {
        "it takes one value, and more follow"
    }
}

/// An accumulator for the results of checking one directive against each possible release.
#[derive(Default)]
struct PerReleaseCheckResults {
    newest_accepting: Option<(ReleaseSet, AcceptedDirective)>,
    /// All releases that accept the directive.
    all_accepting: ReleaseSet,
    newest_refusing: Option<(ReleaseSet, DirectiveError)>,
    /// True if at least one release only may refuse the directive, for example because a module may define its name.
    is_uncertain: bool,
}

impl PerReleaseCheckResults {
    fn add_result_of_releases(&mut self, releases: ReleaseSet, answer: Result<AcceptedDirective, DirectiveError>) {
        match answer {
            Ok(accepted) => {
                self.all_accepting = self.all_accepting.union(releases);
                keep_value_of_newest_releases(&mut self.newest_accepting, releases, accepted);
            }
            Err(refused) => {
                self.is_uncertain |= !refused.certain;
                keep_value_of_newest_releases(&mut self.newest_refusing, releases, refused);
            }
        }
    }

    fn into_overall_result_for_server(self, server: &Server) -> DirectiveCheckResult {
        let refused = self.newest_refusing.map(|(_, refused)| refused);
        let is_current =
            !server.last_patches.is_empty() && server.last_patches.difference(self.all_accepting).is_empty();
        let refused = match (&self.newest_accepting, server.knowledge) {
            (None, VersionKnowledge::OutOfRange) => refused.map(|refused| DirectiveError { certain: false, ..refused }),
            (None, _) => refused.map(|refused| DirectiveError { certain: !self.is_uncertain, ..refused }),
            // Some possible releases accept the directive and the image tag does not give the exact version, so a
            // refusal by the other releases is reported as uncertain.
            (Some(_), VersionKnowledge::Known)
                if !is_current && self.all_accepting.intersection(server.same_minor_releases).is_empty() =>
            {
                refused.map(|refused| DirectiveError {
                    message: format!(
                        "{} (in some of the versions that {} may refer to)",
                        refused.message,
                        server.display_name()
                    ),
                    certain: false,
                    ..refused
                })
            }
            (Some(_), _) => None,
        };
        DirectiveCheckResult {
            accepted: self.newest_accepting.map(|(_, accepted)| accepted),
            refused,
            needs_newer_release: false,
        }
    }
}

fn keep_value_of_newest_releases<T>(newest_so_far: &mut Option<(ReleaseSet, T)>, new_releases: ReleaseSet, value: T) {
    if newest_so_far.as_ref().is_none_or(|(releases, _)| new_releases.is_newer_ignoring_shared_releases(*releases)) {
        *newest_so_far = Some((new_releases, value));
    }
}
