//! Checks one directive against each release that a server may be. Some releases may accept it while others refuse it.

use super::additions::Addition;
use super::line::{Quotes, split_line_as};
use super::loaded::ProblemKind;
use super::malformed::{is_keyword, is_malformed};
use super::refused::Refused;
use super::server::{Knowledge, ModuleDirective, Server};
use super::value;
use super::versions::{Directive, ModuleNames, Releases, directive_name, directives};

/// The server against which directives are checked.
pub(crate) struct TargetServer<'a> {
    pub(crate) server: &'a Server,
    /// The subset of the server's possible releases that parse its command line identically.
    pub(crate) among: Releases,
    pub(crate) is_sentinel: bool,
}

/// The combined result of checking one directive against all possible releases of a server.
#[derive(Default)]
pub(crate) struct Answer {
    /// The directive as the newest accepting release parses it; `None` if no release accepts it.
    pub(crate) accepted: Option<Accepted>,
    /// The error to report if a release refuses the directive.
    pub(crate) refused: Option<Refused>,
    /// True if all releases in `versions.txt` refuse the directive, but a newer release may accept it.
    pub(crate) needs_newer_release: bool,
}

/// A directive that a release accepts, with the words of its value.
pub(crate) enum Accepted {
    /// A directive of the server itself, not of a module.
    Own(&'static Directive, Vec<Vec<u8>>),
    /// A directive of a Redis module.
    OfModule(Vec<Vec<u8>>),
    /// A directive that was added by a release that `versions.txt` lacks, under its canonical name.
    Added(&'static str, Vec<Vec<u8>>),
    /// A directive that the server accepts and ignores.
    Nothing,
}

impl Answer {
    fn allow_for_newer_release(&mut self) {
        let Some(refused) = self.refused.as_mut().filter(|refused| refused.certain) else { return };
        refused.certain = false;
        refused.message = match refused.kind {
            ProblemKind::UnknownDirective => "not a directive, unless a newer release has added it".to_owned(),
            _ => format!("{}, unless a newer release takes more", refused.message),
        };
        self.needs_newer_release = true;
    }

    /// Accepts the directive if the server's version has `addition`. Otherwise the error lists the releases that have
    /// it.
    fn allow_for_addition(&mut self, server: &Server, addition: &Addition, words: Vec<Vec<u8>>) {
        if server.has(addition) {
            self.accepted = Some(Accepted::Added(addition.name, words));
            self.refused = None;
        } else if let Some(refused) = &mut self.refused {
            refused.message = format!("this line is known only from {addition}");
        }
    }
}

impl TargetServer<'_> {
    /// Checks the directive `name`, which must be in lower case, with the value `words` against each possible release.
    pub(crate) fn ask(&self, name: &str, words: Vec<Vec<u8>>) -> Answer {
        let mut answers = Answers::default();
        let mut known = Releases::NONE;
        let mut may_be_newer = false;
        let non_splitting = Releases::which(|release| !release.splits);
        let with_open_quotes = Releases::which(|release| release.quotes == Quotes::Open);
        for directive in directives(name) {
            let releases = directive.releases.and(self.among);
            known = known.with(releases);
            let with_closed_quotes = releases.without(non_splitting).without(with_open_quotes);
            let groups = [
                (with_closed_quotes, Some(Quotes::Closed)),
                (releases.without(non_splitting).and(with_open_quotes), Some(Quotes::Open)),
                (releases.and(non_splitting), None),
            ];
            for (group, split_quotes) in groups {
                if !group.is_empty() {
                    let parsed = read_words(directive, &words, split_quotes);
                    may_be_newer |= parsed.is_err() && !is_malformed(&directive.kind, &words);
                    answers.add(group, parsed.map(|words| Accepted::Own(directive, words)));
                }
            }
        }
        may_be_newer |= known.is_empty() && !words.is_empty() && is_keyword(name.as_bytes());
        let added = Addition::find(directive_name(name), &words).map(|addition| (addition, words.clone()));
        let unknown = self.among.without(known);
        if !unknown.is_empty() {
            self.ask_those_that_know_no_such(name, words, unknown, &mut answers);
        }
        let mut answer = answers.together(self.server);
        if name.contains([':', '='])
            && let Some(refused) = &mut answer.refused
        {
            // No version has a directive with `:` or `=` in its name, so the error is certain.
            refused.certain = true;
        }
        if may_be_newer && !self.server.has_tables {
            answer.allow_for_newer_release();
        }
        if let Some((addition, words)) = added {
            answer.allow_for_addition(self.server, addition, words);
        }
        answer
    }

    fn ask_those_that_know_no_such(
        &self,
        name: &str,
        words: Vec<Vec<u8>>,
        unaware_releases: Releases,
        answers: &mut Answers,
    ) {
        // A Sentinel loads no modules, and ignores a directive that may belong to a module.
        let ignoring =
            unaware_releases.and(Releases::which(|release| self.is_sentinel && release.modules == ModuleNames::Any));
        let refusing = if words.is_empty() { unaware_releases } else { unaware_releases.without(ignoring) };
        if refusing != unaware_releases {
            answers.add(ignoring, Ok(Accepted::Nothing));
        }
        if refusing.is_empty() {
            return;
        }
        let module = if words.is_empty() { None } else { self.server.module_directive(refusing, name) };
        let is_dotted = name.contains('.');
        let answer = match module {
            Some(ModuleDirective::Bundled) => Ok(Accepted::OfModule(words)),
            Some(ModuleDirective::Perhaps) if is_dotted => Ok(Accepted::OfModule(words)),
            Some(ModuleDirective::Perhaps) => Err(self.not_a_directive("; a module may know it", false)),
            None if name.contains('=') => Err(written_as_one_word()),
            None => Err(self.not_a_directive("", true)),
        };
        answers.add(refusing, answer);
    }

    fn not_a_directive(&self, message_suffix: &str, certain: bool) -> Refused {
        let message = format!("not a directive of {}{message_suffix}", self.server.display_name());
        Refused { kind: ProblemKind::UnknownDirective, message, certain }
    }
}

/// Returns the error for an option such as `--maxmemory=1gb`, which Redis reads as a single word.
fn written_as_one_word() -> Refused {
    let message = "write it and its value as two words, without `=`".to_owned();
    Refused { kind: ProblemKind::UnknownDirective, message, certain: true }
}

/// Validates the value `words` and returns its words. If the directive takes several words and gets only one, that word
/// is split with `split_quotes`, unless that is `None`.
fn read_words(directive: &Directive, words: &[Vec<u8>], split_quotes: Option<Quotes>) -> Result<Vec<Vec<u8>>, Refused> {
    let is_multi = directive.kind.is_multi();
    if !is_multi && words.len() != 1 {
        return Err(Refused::arity(why_not_one(words)));
    }
    let mut words = words.to_vec();
    if is_multi
        && let Some(quotes) = split_quotes
        && let [word] = words.as_slice()
        && !word.is_empty()
    {
        words = split_line_as(word, quotes).map_err(|_| Refused::arity("unbalanced quotes in its value"))?;
    }
    value::check(&directive.kind, &words).map_err(|error| Refused::value(error.to_string()))?;
    Ok(words)
}

/// Returns the message for a directive that takes one word but got none or several. The message quotes no word, because
/// a word may be a password.
fn why_not_one(words: &[Vec<u8>]) -> &'static str {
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

/// An accumulator for the answers of all releases to one directive.
#[derive(Default)]
struct Answers {
    accepting: Option<(Releases, Accepted)>,
    /// All releases that accept the directive.
    all_accepting: Releases,
    refusing: Option<(Releases, Refused)>,
    /// True if the error of at least one refusing release is uncertain.
    is_uncertain: bool,
}

impl Answers {
    fn add(&mut self, group: Releases, answer: Result<Accepted, Refused>) {
        match answer {
            Ok(accepted) => {
                self.all_accepting = self.all_accepting.with(group);
                keep_newer(&mut self.accepting, group, accepted);
            }
            Err(refused) => {
                self.is_uncertain |= !refused.certain;
                keep_newer(&mut self.refusing, group, refused);
            }
        }
    }

    fn together(self, server: &Server) -> Answer {
        let refused = self.refusing.map(|(_, refused)| refused);
        let is_current = !server.last_patches.is_empty() && server.last_patches.without(self.all_accepting).is_empty();
        let refused = match (&self.accepting, server.knowledge) {
            (None, Knowledge::Outside) => refused.map(|refused| Refused { certain: false, ..refused }),
            (None, _) => refused.map(|refused| Refused { certain: !self.is_uncertain, ..refused }),
            // The result depends on the exact version, which the image tag does not determine.
            (Some(_), Knowledge::Version) if !is_current && self.all_accepting.and(server.line).is_empty() => refused
                .map(|refused| Refused {
                    message: format!(
                        "{} (in some of the versions that {} may refer to)",
                        refused.message,
                        server.display_name()
                    ),
                    certain: false,
                    ..refused
                }),
            (Some(_), _) => None,
        };
        Answer { accepted: self.accepting.map(|(_, accepted)| accepted), refused, needs_newer_release: false }
    }
}

fn keep_newer<T>(kept: &mut Option<(Releases, T)>, group: Releases, value: T) {
    if kept.as_ref().is_none_or(|(releases, _)| group.is_newer_than(*releases)) {
        *kept = Some((group, value));
    }
}
