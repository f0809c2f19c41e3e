//! Rulesets, and the behaviour that each turns on.
//!
//! A rule states its own ruleset, and so does a finding that is newer than its rule. Every other behaviour has a gate here: a
//! function of the ruleset that the user has named.

use std::fmt;
use std::str::FromStr;

const LATEST: &str = "latest";

/// A function that tells whether the named ruleset turns a behaviour on.
pub(crate) type RulesetGate = fn(Option<Ruleset>) -> bool;

/// Major and minor of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Ruleset(pub(crate) (u16, u16));

impl Ruleset {
    /// The rules of the first release, which a policy without a ruleset enforces.
    pub(crate) const FIRST: Self = Self((0, 1));
    pub(crate) const V0_2: Self = Self((0, 2));
    pub(crate) const V0_3: Self = Self((0, 3));
    pub(crate) const V0_4: Self = Self((0, 4));
    /// There is no ruleset 0.5: that version brought none.
    pub(crate) const V0_6: Self = Self((0, 6));
    pub(crate) const V0_7: Self = Self((0, 7));
    /// The rules of this version. No behaviour may depend on it, or a release would change what an older ruleset does.
    pub(crate) const CURRENT: Self = Self::V0_7;
    /// The default of the Helm chart.
    pub(crate) const CHART: Self = Self::V0_2;
    /// The ruleset that `check --before` counts as naming.
    pub(crate) const OF_CHANGES: Self = Self::V0_4;
    /// The newest ruleset whose findings count for the exit code although nobody named it.
    pub(crate) const LAST_COUNTED: Self = Self::V0_2;

    /// The rulesets that have to be named before their rules deny or patch, oldest first.
    pub(crate) const AFTER_FIRST: [Self; 5] = [Self::V0_2, Self::V0_3, Self::V0_4, Self::V0_6, Self::V0_7];

    /// Reads the `since` of a dated fact. A misspelt one counts as the newest, so that it denies nothing by surprise.
    pub(crate) fn of_dated_fact(since: &str) -> Self {
        since.parse().unwrap_or(Self::CURRENT)
    }

    /// Reads a number or `latest`. Whatever configures a webhook uses [`FromStr`], which takes only numbers.
    pub(crate) fn parse_or_latest(text: &str) -> Result<Self, BadRuleset> {
        if text == LATEST { Ok(Self::CURRENT) } else { text.parse() }
    }

    /// Returns a warning if this version has no such ruleset. It is no error, since a later version may have written it.
    pub(crate) fn warn_if_unknown(self) -> Option<String> {
        if self > Self::CURRENT {
            let effect = format!("it acts as {}, and an upgrade may start to deny more", Self::CURRENT);
            return Some(format!("ruleset {self} is unknown: {effect}; {}", list_rulesets()));
        }
        if self < Self::FIRST {
            return Some(format!("ruleset {self} is unknown, and enforces no rule; {}", list_rulesets()));
        }
        let known = self.nearest_known();
        (known != self).then(|| format!("ruleset {self} is unknown: it acts as {known}; {}", list_rulesets()))
    }

    /// Returns the newest ruleset up to this number, or the first one.
    pub(crate) fn nearest_known(self) -> Self {
        Self::AFTER_FIRST.into_iter().rfind(|known| *known <= self).unwrap_or(Self::FIRST)
    }

    /// Returns the oldest ruleset that opens a gate.
    pub(crate) fn first_with(gate: RulesetGate) -> Self {
        Self::AFTER_FIRST.into_iter().find(|ruleset| gate(Some(*ruleset))).unwrap_or(Self::CURRENT)
    }
}

/// Returns true if `check` and `audit` fail for a Redis that they could not judge.
pub(crate) fn fails_on_unjudged(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_3)
}

/// Returns true if findings count that rest on a configuration behind a symbolic link.
pub(crate) fn follows_links(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if the paths of `[[ignore]]` also match the file that a finding points at, such as a base.
pub(crate) fn ignores_by_file_of_finding(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if `check` and `audit` print findings in short, unless details are asked for.
pub(crate) fn prints_briefly(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if the webhook sums up its changes, their costs and the lesser findings, and says each cause once.
pub(crate) fn answers_briefly(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if the CPU limit of a small server, and a memory request that an autoscaler sets, are low findings.
pub(crate) fn lowers_minor_resources(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if a server without any exporter is a low finding.
pub(crate) fn lowers_missing_exporter(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if `fix --suggested` prints the lines of an exporter, and writes none.
pub(crate) fn leaves_exporter_to_user(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a chart is rendered although it lacks values that its pipeline passes.
pub(crate) fn renders_without_all_values(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if `check` and `fix` leave out what nobody deploys.
pub(crate) fn follows_deployments(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if `--fail-on deny` counts all that the policy denies, also where only files show it.
pub(crate) fn counts_denials_in_files(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_3)
}

/// Returns true if `--fail-on` counts the webhook's warnings about Services that a workload does not name.
pub(crate) fn counts_unnamed_services(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_3)
}

/// Returns true if the unknown facts of a Dragonfly count for the exit code.
pub(crate) fn counts_unknown_facts_of_other_servers(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_3)
}

/// Returns true if a policy gets the installation's profile, ruleset and `writeTo` where it names none.
pub(crate) fn policies_inherit(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if `try`, `audit` and `adopt` take the ruleset and the profile from a plimsoll.toml that names it.
pub(crate) fn shares_settings(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if the whole story of `try` runs under the named ruleset, and not only its first part.
pub(crate) fn covers_whole_demo(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if purposes are inferred, and if older rules and their fixes follow a server's purpose.
pub(crate) fn follows_purposes(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if `derive: resilient` judges a written maxmemory by its own line, not only by the ratio.
pub(crate) fn judges_by_resilient_line(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if a written maxmemory between that line and the ratio is never denied.
pub(crate) fn admits_up_to_ratio(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if subscribers' buffers are limited only where a derivation or a policy's `rules` asks for it.
pub(crate) fn limits_subscribers_on_request(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if a server with a written `noeviction` is neither given `save ""` nor advised to set it.
pub(crate) fn keeps_snapshots_under_noeviction(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_4)
}

/// Returns true if the webhook refuses a ConfigMap with a line that ends a server, or lets it outgrow its limit.
pub(crate) fn refuses_bad_config_maps(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if `audit` and `adopt` take the settings of a webhook with this ruleset, unless the user gives others.
pub(crate) fn lends_settings(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if `report diff` takes its gate from the later report, unless a flag gives one.
pub(crate) fn keeps_gate(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_6)
}

/// Returns true if a new server is refused while its ConfigMap is missing, or if its volume only may hold data.
pub(crate) fn bounds_every_new_server(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if the webhook refuses every edit of a ConfigMap after which a server would start unbounded or not at all.
pub(crate) fn refuses_harmful_edits(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if the mark records the denied findings of each rollout, so that a ConfigMap can't add old problems.
pub(crate) fn records_findings(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a denial comes without warnings, and with the lines to write.
pub(crate) fn denies_alone(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a cache gets `save ""` under every profile, and no denial for losing its data.
pub(crate) fn spares_caches_denials(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if the story of `try` goes on under the profile `bounded`, and not under `production`.
pub(crate) fn shows_bounded(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if findings count that rest on a file beside a Secret in a projected volume.
pub(crate) fn reads_beside_secrets(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a probe has to wait for an append-only file, however small the data set is.
pub(crate) fn waits_for_append_only_files(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if the webhook keeps Plimsoll's annotations on an operator's resource out of its Pod templates.
pub(crate) fn hides_annotations_from_pods(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if the mark records the first limits of a resource whose operator raises its generation.
pub(crate) fn records_first_limits(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if `check --before` fails for the restart of a Cluster whose nodes lose their nodes.conf.
pub(crate) fn finds_dissolved_clusters(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if `fix - --suggested` holds back the same restarts as for files. Helm pipes a release through it at every
/// upgrade, so a change that is newly held back would itself restart the server.
pub(crate) fn spares_streams_restarts(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if `check --before` fails for a first memory limit that is small, or below the old request.
pub(crate) fn doubts_first_limits(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a maxmemory that a profile allows, but does not advise, is a low finding.
pub(crate) fn lowers_allowed_maxmemory(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// Returns true if a helmfile release without templates is rendered.
pub(crate) fn reads_helmfiles(named: Option<Ruleset>) -> bool {
    named >= Some(Ruleset::V0_7)
}

/// A text that is no number of a ruleset.
#[derive(Debug, thiserror::Error)]
pub(crate) enum BadRuleset {
    #[error("{}; a new project should use {}", list_rulesets(), Ruleset::CURRENT)]
    Unknown,
    #[error("with `latest`, an upgrade would start to deny workloads; write the number, which is {}", Ruleset::CURRENT)]
    Latest,
}

fn list_rulesets() -> String {
    let [between @ .., newest] = Ruleset::AFTER_FIRST.map(|ruleset| ruleset.to_string());
    format!("the rulesets are {}, {} and {newest}", Ruleset::FIRST, between.join(", "))
}

impl FromStr for Ruleset {
    type Err = BadRuleset;

    fn from_str(text: &str) -> Result<Self, BadRuleset> {
        if text == LATEST {
            return Err(BadRuleset::Latest);
        }
        let (major, minor) = text.split_once('.').ok_or(BadRuleset::Unknown)?;
        parse_number(major).zip(parse_number(minor)).map(Self).ok_or(BadRuleset::Unknown)
    }
}

fn parse_number(text: &str) -> Option<u16> {
    text.parse().ok().filter(|_| text.len() <= 4 && text.bytes().all(|byte| byte.is_ascii_digit()))
}

impl fmt::Display for Ruleset {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}.{}", self.0.0, self.0.1)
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
    fn a_number_between_two_rulesets_acts_as_the_older_one() {
        let between: Ruleset = "0.5".parse().unwrap();
        assert_eq!(between.nearest_known(), Ruleset::V0_4);
        let warning = between.warn_if_unknown().unwrap();
        assert!(warning.starts_with("ruleset 0.5 is unknown: it acts as 0.4; "), "{warning}");
        assert_eq!(Ruleset::AFTER_FIRST.map(Ruleset::warn_if_unknown), [const { None }; Ruleset::AFTER_FIRST.len()]);
    }
}
