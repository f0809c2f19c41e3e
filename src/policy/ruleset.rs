//! The number with which a user pins the rules. No rule and no part of the engine may depend on it.

use std::fmt;
use std::str::FromStr;

/// A version of the rules, as a major and a minor number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ruleset(u16, u16);

impl Ruleset {
    /// Raise it when the output of `fix -` differs from the last release's. Skip 0.20, which YAML reads as 0.2.
    pub(crate) const CURRENT: Self = Self(0, 13);
    const OLDEST: Self = Self(0, 11);

    /// Returns the ruleset that applies under a pin, or under none.
    pub(crate) fn in_force(pin: Option<Self>) -> Self {
        pin.map_or(Self::CURRENT, |pin| pin.clamp(Self::OLDEST, Self::CURRENT))
    }

    /// Returns true if this ruleset has a rule that the version `since` introduced.
    pub(crate) fn has_rule_since(self, (major, minor): (u16, u16)) -> bool {
        self >= Self(major, minor)
    }

    /// Returns a warning if this pin acts as another. That is no error, because another version may have written it.
    pub(crate) fn format_warning_if_unknown(self) -> Option<String> {
        let (in_force, newest) = (Self::in_force(Some(self)), Self::CURRENT);
        if self > in_force {
            return Some(format!("ruleset {self} is newer than this version of Plimsoll, and acts as {newest}"));
        }
        (self < in_force).then(|| format!("ruleset {self} acts as {in_force}; write {newest}, or remove the setting"))
    }
}

#[derive(Debug, thiserror::Error)]
#[error("write a number, such as {}, or `latest`", Ruleset::CURRENT)]
pub(crate) struct InvalidRuleset;

impl FromStr for Ruleset {
    type Err = InvalidRuleset;

    fn from_str(text: &str) -> Result<Self, InvalidRuleset> {
        if text.is_empty() || text == "latest" {
            return Ok(Self::CURRENT);
        }
        let (major, minor) = text.split_once('.').ok_or(InvalidRuleset)?;
        Ok(Self(parse_part(major)?, parse_part(minor)?))
    }
}

fn parse_part(text: &str) -> Result<u16, InvalidRuleset> {
    let is_short_number = text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit());
    text.parse().ok().filter(|_| is_short_number).ok_or(InvalidRuleset)
}

impl fmt::Display for Ruleset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.0, self.1)
    }
}

impl serde::Serialize for Ruleset {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pin_acts_as_the_nearest_ruleset_and_warns_only_then() {
        let newest = Ruleset::CURRENT;
        for (text, in_force, warns) in [
            ("0.2", Ruleset::OLDEST, true),
            ("0.10", Ruleset::OLDEST, true),
            ("0.11", Ruleset::OLDEST, false),
            ("latest", newest, false),
            ("", newest, false),
            ("1.0", newest, true),
        ] {
            let pin: Ruleset = text.parse().unwrap();
            assert_eq!((Ruleset::in_force(Some(pin)), pin.format_warning_if_unknown().is_some()), (in_force, warns));
        }
        assert_eq!(Ruleset::in_force(None), newest);
    }

    #[test]
    fn the_newest_ruleset_has_every_rule() {
        assert!(crate::rules::entries().all(|entry| Ruleset::CURRENT.has_rule_since(entry.info.since)));
        assert!(Ruleset::OLDEST.has_rule_since((0, 11)) && !Ruleset::OLDEST.has_rule_since((0, 12)));
    }

    #[test]
    fn only_two_short_numbers_are_a_pin() {
        for text in ["0", "0.", "0.1.1", "v0.12", "0.+1", "0.12345"] {
            assert!(text.parse::<Ruleset>().is_err(), "{text}");
        }
    }
}
