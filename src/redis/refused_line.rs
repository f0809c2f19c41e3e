//! Examines a refused directive beyond the tables of the releases that an image may contain.
//!
//! Patches of a superseded release line have added directives and classes of keyspace events, but no other values.

use super::accept::{AcceptedDirective, DirectiveCheckResult, TargetServer};
use super::kind::ValueKind;
use super::loaded::{ProblemKind, RefusalKind};
use super::malformed::looks_like_directive_name_or_enum_value;
use super::near_miss::find_misspelt_choice;
use super::refused::DirectiveError;
use super::value::parse_integer_without_plus_or_leading_zero;
use super::versions::{Product, Version, find_version_table_rows_of_directive};

impl TargetServer<'_> {
    /// Returns the kinds of the refusal in `answer`, and makes its error certain or more exact where possible.
    pub(super) fn examine_refusal(
        &self,
        name: &str,
        words: &[Vec<u8>],
        answer: &mut DirectiveCheckResult,
    ) -> Vec<RefusalKind> {
        let built = TargetServer { server: self.server.public_build.as_deref().unwrap_or(self.server), ..*self };
        if !self.is_sentinel && built.server.is_certainly_redis_older_than([7, 0, 0]) && came_with_redis_7(name) {
            let certain = answer.refused.as_ref().is_some_and(|error| error.certain);
            let message = format!("not a directive of {}", built.server.display_name());
            let refused = Some(DirectiveError { kind: ProblemKind::UnknownDirective, message, certain });
            *answer = DirectiveCheckResult { refused, ..DirectiveCheckResult::default() };
            return vec![RefusalKind::NeedsUpgrade, RefusalKind::WrongValue];
        }
        let mut kinds = Vec::new();
        let Some(error) = &mut answer.refused else { return kinds };
        let newer = TargetServer { releases: self.server.newer_releases(), ..*self };
        if let Some(AcceptedDirective::BuiltIn(..)) =
            newer.check_directive_in_all_possible_releases(name, words).accepted
        {
            kinds.push(RefusalKind::NeedsUpgrade);
        }
        if error.certain || built.server.may_bake_configuration() {
            return kinds;
        }
        if let Some(in_line) = built.find_error_in_superseded_line(name, words) {
            let certain =
                answer.needs_newer_release && (in_line.kind == ProblemKind::Arity || !has_valid_form(name, words));
            answer.needs_newer_release &= !certain;
            *error = DirectiveError { certain, ..in_line };
            kinds.push(RefusalKind::WrongValue);
        } else if let Some(meant) = built.find_intended_choice(name, words) {
            error.message = format!("not one of its values (did you mean `{meant}`?)");
            kinds.push(RefusalKind::WrongValue);
        }
        kinds
    }

    fn find_error_in_superseded_line(&self, name: &str, words: &[Vec<u8>]) -> Option<DirectiveError> {
        if find_version_table_rows_of_directive(name).iter().any(|row| matches!(row.kind, ValueKind::Events(_))) {
            return None;
        }
        let line = self.server.as_superseded_line()?;
        let target = TargetServer { server: &line, releases: line.releases, is_sentinel: self.is_sentinel };
        let error = target.check_directive_in_all_possible_releases(name, words).refused?;
        (error.certain && error.kind != ProblemKind::UnknownDirective).then_some(error)
    }

    fn find_intended_choice(&self, name: &str, words: &[Vec<u8>]) -> Option<&'static str> {
        let [word] = words else { return None };
        let mut choices = Vec::new();
        for row in find_version_table_rows_of_directive(name) {
            if row.releases.intersection(self.server.releases).is_empty() {
                continue;
            }
            match &row.kind {
                ValueKind::Bool => choices.extend(["yes", "no"]),
                ValueKind::OneOf(keywords) | ValueKind::SomeOf(keywords) => choices.extend(keywords),
                _ => return None,
            }
        }
        find_misspelt_choice(std::str::from_utf8(word).ok()?, &choices)
    }
}

/// Returns true for a directive of Redis 7.0.0 that Redis 6.2 still lacked years later, so that no patch will bring it.
fn came_with_redis_7(name: &str) -> bool {
    let is_in = |first: Version| {
        let mut rows = find_version_table_rows_of_directive(name).iter();
        rows.any(|row| row.releases.any(|release| release.product == Product::Redis && release.first <= first))
    };
    is_in([7, 0, 0]) && !is_in([6, u16::MAX, 0])
}

/// Returns true if a refused value has its directive's form, and is only outside its choices or its range.
fn has_valid_form(name: &str, words: &[Vec<u8>]) -> bool {
    let first = words.first().and_then(|word| word.split(u8::is_ascii_whitespace).next()).unwrap_or_default();
    find_version_table_rows_of_directive(name).iter().any(|row| match row.kind {
        ValueKind::OneOf(_) | ValueKind::SomeOf(_) | ValueKind::OutputBuffer => {
            looks_like_directive_name_or_enum_value(first)
        }
        ValueKind::Int(..) => parse_integer_without_plus_or_leading_zero(first).is_some(),
        ValueKind::Template => true,
        _ => false,
    })
}
