//! Matches labels, images, commands and settings against the table of known applications, `signs.toml`.
//!
//! The evidence contains only strings from that table, so it never repeats the text of a user's object.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use serde::{Deserialize, Serialize};

use super::known::{KnownPurpose, PurposeSource};
use super::value::Purpose;

const APPLICATIONS_TOML: &str = include_str!("signs.toml");
/// The known applications by name. A test checks that `signs.toml` parses.
static APPLICATIONS: LazyLock<BTreeMap<String, Application>> =
    LazyLock::new(|| toml::from_str(APPLICATIONS_TOML).unwrap_or_default());

/// The labels that may name the application that a server belongs to.
const NAMING_LABELS: [&str; 8] = [
    "app.kubernetes.io/part-of",
    "app.kubernetes.io/name",
    "app.kubernetes.io/instance",
    "app",
    "release",
    "tier",
    "helm.sh/chart",
    "chart",
];

/// One application in `signs.toml`. The comment at the top of that file explains the fields.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
struct Application {
    purpose: Purpose,
    #[serde(default)]
    names: Vec<String>,
    #[serde(default)]
    charts: Vec<String>,
    #[serde(default)]
    images: Vec<String>,
    #[serde(default)]
    commands: Vec<String>,
    #[serde(default)]
    addresses: Vec<String>,
    #[serde(default)]
    switches: Vec<String>,
    #[serde(default)]
    own_labels: Vec<BTreeMap<String, String>>,
    eviction_risk: Option<String>,
    ships_policy: Option<String>,
    only_copy_of: Option<String>,
}

/// A piece of evidence that a known application, such as Sidekiq, uses a server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PurposeEvidence {
    pub(crate) purpose: Purpose,
    application: String,
    /// A description of the evidence, such as `the command sidekiq`.
    evidence: String,
}

/// The hint that the name of a client's setting gives about the purpose of the server in its value.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) enum SettingNameHint {
    /// The name of a client's setting gives no hint of the server's purpose, so the client's images and commands
    /// decide.
    #[default]
    General,
    /// The name of a client's setting contains "cache", so no purpose is inferred for the server in its value. The name
    /// does not prove a cache, but the client's jobs may be on another server.
    Caching,
    Known(Box<PurposeEvidence>),
}

/// The evidence on the applications that one client workload runs.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct ClientEvidence {
    signs: Vec<PurposeEvidence>,
    /// The known applications whose own address setting names a server. Their images and commands then imply no purpose
    /// for the client's other servers.
    addressed: Vec<String>,
}

impl PurposeEvidence {
    fn new(name: &str, application: &Application, evidence: String) -> Self {
        Self { purpose: application.purpose, application: name.to_owned(), evidence }
    }

    /// Returns true if `name` contains one of the application's names as a hyphen-delimited word.
    pub(crate) fn is_application_name_a_word_of(&self, name: &str) -> bool {
        let application = APPLICATIONS.get(&self.application);
        application
            .is_some_and(|application| application.names.iter().any(|word| contains_hyphen_delimited_word(name, word)))
    }

    /// Returns the purpose that this evidence implies for the server that the named client uses.
    pub(crate) fn to_inferred_purpose(&self, client_name: &str) -> KnownPurpose {
        let sign = Some(format!("{} of {client_name}", self.evidence));
        let only_copy_of =
            APPLICATIONS.get(&self.application).and_then(|application| application.only_copy_of.as_deref());
        KnownPurpose {
            value: self.purpose,
            source: PurposeSource::Client,
            sign,
            eviction_risk: None,
            shipped_policy: self.application_default_eviction_policy(),
            only_copy_of,
            other_clients: Vec::new(),
        }
    }

    fn application_default_eviction_policy(&self) -> Option<&'static str> {
        APPLICATIONS.get(&self.application)?.ships_policy.as_deref()
    }
}

impl SettingNameHint {
    pub(crate) fn has_no_purpose_hint(&self) -> bool {
        matches!(self, Self::General)
    }
}

impl ClientEvidence {
    pub(crate) fn is_empty(&self) -> bool {
        self.signs.is_empty() && self.addressed.is_empty()
    }

    /// Adds the evidence in a container's image and lower-case command line. Returns true if there is any.
    pub(crate) fn try_add_evidence_from_container(&mut self, image: &str, command_line: &str) -> bool {
        let mut is_known = false;
        let path = strip_image_tag_and_digest(image);
        let words: Vec<&str> = command_line.split([' ', '\t', '\n', '/', '"', '\'', ';']).collect();
        for (name, application) in APPLICATIONS.iter() {
            if let Some(known) = application.images.iter().find(|known| matches_image_pattern(path, known)) {
                self.add_evidence_if_new(PurposeEvidence::new(name, application, format!("the image {known}")));
                is_known = true;
            }
            if let Some(known) = application.commands.iter().find(|known| contains_words_in_order(&words, known)) {
                self.add_evidence_if_new(PurposeEvidence::new(name, application, format!("the command `{known}`")));
                is_known = true;
            }
        }
        is_known
    }

    /// Adds the evidence in the name of a release's Helm chart.
    pub(crate) fn add_evidence_from_chart_name(&mut self, chart_name: &str) {
        for (name, application) in APPLICATIONS.iter() {
            if let Some(known) = application
                .names
                .iter()
                .chain(&application.charts)
                .find(|known| contains_hyphen_delimited_word(chart_name, known))
            {
                self.add_evidence_if_new(PurposeEvidence::new(name, application, format!("the chart {known}")));
            }
        }
    }

    /// Adds the evidence in a lower-case line such as `name=value` or `name: value`. Returns the hint that the
    /// setting's name gives about the servers in its value.
    pub(crate) fn add_setting_evidence_and_return_name_hint(&mut self, line: &str) -> SettingNameHint {
        const PADDING: [char; 5] = [' ', '\t', '"', '\'', ','];
        let Some((key, value)) = line.split_once(['=', ':']) else { return SettingNameHint::General };
        let key = key.trim_matches(PADDING).to_ascii_uppercase().replace(['-', '.'], "_");
        let value = value.trim_matches(PADDING);
        let mut usage = if key.contains("CACH") { SettingNameHint::Caching } else { SettingNameHint::General };
        for (name, application) in APPLICATIONS.iter() {
            if value == "redis"
                && let Some(known) = application.switches.iter().find(|known| ends_with_whole_segment(&key, known, '_'))
            {
                self.add_evidence_if_new(PurposeEvidence::new(name, application, format!("{known}=redis")));
            }
            let Some(known) = application.addresses.iter().find(|known| ends_with_whole_segment(&key, known, '_'))
            else {
                continue;
            };
            let sign = PurposeEvidence::new(name, application, format!("the setting {known}"));
            let host = value.rsplit('@').next().unwrap_or_default();
            if host.contains('$') && value.starts_with("redis") {
                self.add_evidence_if_new(sign.clone()); // The host comes from another setting.
            } else if !value.is_empty() && !value.starts_with('$') && !self.addressed.contains(name) {
                self.addressed.push(name.clone());
            }
            usage = SettingNameHint::Known(Box::new(sign));
        }
        usage
    }

    /// Returns the evidence with the strictest purpose for a server that the client names in a setting; `None` if the
    /// setting's name suggests a cache, or if no evidence applies.
    pub(crate) fn strictest_evidence_for_server_in_setting<'a>(
        &'a self,
        setting_hint: &'a SettingNameHint,
    ) -> Option<&'a PurposeEvidence> {
        match setting_hint {
            SettingNameHint::Known(sign) => Some(sign),
            SettingNameHint::Caching => None,
            SettingNameHint::General => {
                let candidates = self.signs.iter().filter(|sign| !self.addressed.contains(&sign.application));
                // For equal purposes, prefer an application with its own eviction policy to the framework that it is
                // built on.
                candidates.max_by_key(|sign| (sign.purpose, sign.application_default_eviction_policy()))
            }
        }
    }

    fn add_evidence_if_new(&mut self, evidence: PurposeEvidence) {
        if !self.signs.contains(&evidence) {
            self.signs.push(evidence);
        }
    }
}

/// Infers from its labels the purpose of a server that is bundled with a known application; `None` if the labels name
/// no such application. `label_value` looks up a label of the server by key.
pub(crate) fn infer_purpose_from_server_labels<'a>(
    server_name: &str,
    label_value: impl Fn(&str) -> Option<&'a str>,
) -> Option<KnownPurpose> {
    let naming: Vec<(&str, &str)> = NAMING_LABELS.iter().filter_map(|key| Some((*key, label_value(key)?))).collect();
    // An application with a queue may have a second server for its cache.
    let may_be_second = server_name.contains("cache");
    let mut purposes = Vec::new();
    for (name, application) in APPLICATIONS.iter() {
        let mut own_labels = application.own_labels.iter();
        let sign = if own_labels.any(|labels| labels.iter().all(|(key, value)| label_value(key) == Some(value))) {
            format!("{name}'s labels")
        } else if application.purpose == Purpose::Cache || may_be_second {
            continue;
        } else {
            let named = naming
                .iter()
                .find(|(_, value)| application.names.iter().any(|word| contains_hyphen_delimited_word(value, word)));
            let Some((key, _)) = named else { continue };
            format!("{name} in the label {key}")
        };
        purposes.push(KnownPurpose {
            value: application.purpose,
            source: PurposeSource::Labels,
            sign: Some(sign),
            eviction_risk: application.eviction_risk.as_deref(),
            shipped_policy: application.ships_policy.as_deref(),
            only_copy_of: application.only_copy_of.as_deref(),
            other_clients: Vec::new(),
        });
    }
    KnownPurpose::merge_into_strictest(purposes)
}

/// Returns an image reference without its tag and digest. A registry's port is kept.
fn strip_image_tag_and_digest(image: &str) -> &str {
    let named = image.split('@').next().unwrap_or_default();
    match named.rsplit_once(':') {
        Some((path, tag)) if !tag.contains('/') => path,
        _ => named,
    }
}

fn matches_image_pattern(image_path: &str, pattern: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(start) => image_path.rsplit('/').next().is_some_and(|name| name.starts_with(start)),
        None => ends_with_whole_segment(image_path, pattern, '/'),
    }
}

/// Returns true if `text` equals `suffix`, or ends with `separator` followed by `suffix`.
fn ends_with_whole_segment(text: &str, suffix: &str, separator: char) -> bool {
    text.strip_suffix(suffix).is_some_and(|before| before.is_empty() || before.ends_with(separator))
}

/// Returns true if `name` contains `word`, delimited by hyphens or by the ends of `name`. `word` may contain hyphens
/// itself.
fn contains_hyphen_delimited_word(name: &str, word: &str) -> bool {
    if !name.contains(word) {
        return false;
    }
    let mut ends = name.match_indices('-').map(|(index, _)| index).chain([name.len()]);
    ends.any(|end| name.get(..end).is_some_and(|start| ends_with_whole_segment(start, word, '-')))
}

fn contains_words_in_order(words: &[&str], wanted_words: &str) -> bool {
    let mut rest = words.iter();
    wanted_words.split(' ').all(|wanted| rest.any(|word| *word == wanted))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_entries_have_the_letter_case_that_matching_expects() {
        let table: BTreeMap<String, Application> = toml::from_str(APPLICATIONS_TOML).unwrap();
        for (name, application) in &table {
            for word in application.names.iter().chain(&application.images).chain(&application.commands) {
                assert_eq!(*word, word.to_ascii_lowercase(), "{name}");
            }
            for key in application.addresses.iter().chain(&application.switches) {
                assert_eq!(*key, key.to_ascii_uppercase(), "{name}");
            }
        }
    }
}
