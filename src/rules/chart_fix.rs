//! Rewrites the advice of a fix in terms of the values of the Helm chart that rendered the workload. Each rule supplies
//! the setting to change, and the table of known charts supplies the key in `values.yaml`.

use serde_json::Value;

use super::chart_values::ChartKeys;
use super::context::Context;
use super::finding::Fix;
use super::lines::{Lines, name_secret, replace_by_values};
use super::remedy::{Decision, Remedy, choose_separator};
use super::step::Step;
use super::violation::Violation;
use crate::workload::{
    ChartRelease, Container, ParentChart, Role, Topology, ValueEdit, ValueSetting, Workload, find_preset,
};

/// The advice of a finding for a user who installs the workload with a Helm chart.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Advice {
    /// The Helm values to set, as a message and as data. The message replaces the fix's description.
    Set { words: String, remedies: Vec<Remedy> },
    /// A note that is appended to the fix's description.
    Note(String),
}

/// A function that translates a rule's fix into Helm values; it returns `None` if the chart has no value for the fix.
pub(crate) type InValues = fn(&ChartFix) -> Option<Advice>;

/// The part of a chart's values that a rule's findings are about.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ChartTopic {
    Resources,
    /// The Helm value that renders the field at the finding's place.
    Field,
    Directive(&'static str),
    Probes,
    StartupProbe,
    Affinity,
    /// A preStop hook.
    Hook,
    /// The password with which Sentinels log in to their master.
    SentinelLogin,
}

/// A finding with a fix on a release of a known Helm chart, with the context to translate the fix into Helm values.
pub(crate) struct ChartFix<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) object: &'a Value,
    pub(super) workload: &'a Workload,
    pub(super) finding: &'a Violation,
    pub(super) fix: &'a Fix,
    pub(super) release: ChartRelease,
    /// The container that the finding names, or the first server if the finding names none.
    pub(super) container: &'a Container,
    /// The keys in the chart's values that configure `container`.
    pub(super) keys: ChartKeys<'a>,
    parent: Option<&'a ParentChart>,
}

impl<'a> ChartFix<'a> {
    /// Returns `None` if the finding has no fix, or if its container is not from the chart but was added by the user.
    pub(crate) fn new(
        context: &'a Context<'a>,
        object: &'a Value,
        workload: &'a Workload,
        release: ChartRelease,
        parent: Option<&'a ParentChart>,
        finding: &'a Violation,
    ) -> Option<Self> {
        let named = workload.redis_containers().find(|container| finding.container.as_ref() == Some(&container.name));
        let container = named.or_else(|| workload.servers().next())?;
        if workload.containers.iter().find(|first| first.role == container.role)?.name != container.name {
            return None;
        }
        let keys = ChartKeys::of(release, workload, container, parent.map_or("", |parent| &parent.prefix))?;
        Some(Self { context, object, workload, finding, fix: finding.fix.as_ref()?, release, container, keys, parent })
    }

    /// Formats Helm keys with their values, such as `a to 1 and b to 2`, to follow the verb "set" in a message.
    pub(super) fn list_settings(&self, settings: &[ValueSetting]) -> String {
        let mut text = String::new();
        for (index, setting) in settings.iter().enumerate() {
            let separator = if index + 1 == settings.len() { " and " } else { ", " };
            let setting = match setting {
                ValueSetting::To(key, value) | ValueSetting::Chosen(key, value) => {
                    format!("{}{} to {value}", if index == 0 { "" } else { separator }, self.keys.key(key))
                }
                ValueSetting::With(separator, key) => format!("{separator}{}", self.keys.key(key)),
            };
            text.push_str(&setting);
        }
        text
    }

    /// Returns a note that refers the user to a Helm key. The fix keeps its own description.
    pub(super) fn point_to(&self, key: &str) -> Advice {
        Advice::Note(self.name_chart(&format!("see {}", self.keys.key(key))))
    }

    fn no_value(&self) -> Advice {
        Advice::Note(format!("chart {} has no value for it", self.keys.chart.name))
    }

    pub(super) fn resources_key(&self) -> String {
        self.keys.key(self.keys.section.resources)
    }

    /// Returns the name of the Bitnami `resourcesPreset` that the container's resources come from, if any.
    pub(crate) fn preset(&self) -> Option<&'static str> {
        if !self.keys.chart.has_presets {
            return None;
        }
        let owns_request = self.context.owned.contains(&self.container.name, "resources.requests.memory");
        find_preset(self.container.at.join("resources").find(self.object)?, owns_request)
    }

    /// Translates the fix's steps into advice on Helm values. For a fix without steps, translates its suggestions.
    pub(super) fn word_fix(&self) -> Option<Advice> {
        match self.finding.steps.as_slice() {
            [] => self.word_remedies(),
            // A password inside a Secret with configuration lines would reach neither the probes nor the exporter.
            [Step::Password(None)]
                if self.keys.chart.password_keys.secret_key.is_none() && self.add_password().is_some() =>
            {
                let edits = self.add_password()?;
                let keys: Vec<&str> = edits.iter().map(ValueEdit::key).collect();
                Some(self.ask_for(&format!("set {} to pass a password from a Secret", keys.join(", "))))
            }
            [Step::Password(None)] => match self.keys.chart.list_password_settings() {
                Some(settings) => {
                    Some(self.ask_for(&format!("set {}{}", self.list_settings(&settings), self.name_sentinel_secret())))
                }
                None => self.lacks_directive("requirepass"),
            },
            [step @ Step::ExporterPassword(_)] => {
                let edits = self.keys.to_edits(step)?;
                Some(self.ask_for(&format!("set REDIS_PASSWORD from the server's Secret in {}", edits.first()?.key())))
            }
            [step @ Step::Directive { name, .. }] if !self.fix.edits.is_empty() => {
                self.advise(step.clone()).or_else(|| self.lacks_directive(name))
            }
            // The advice sets both the request and the limit, because a difference between them is another finding.
            [Step::Field { at, value: Value::String(amount), .. }, ..] if at.as_str().ends_with("/memory") => {
                self.advise(Step::Memory(amount.clone()))
            }
            steps => self.advise(steps.to_vec()),
        }
    }

    /// Returns the finding's snippets, with Helm values instead of manifest fields. The finding's suggestions must
    /// already be translated into Helm values.
    pub(crate) fn list_lines(&self) -> Vec<Lines> {
        let edits: Option<Vec<ValueEdit>> = match self.finding.steps.as_slice() {
            [Step::Password(None)] => self.add_password(),
            [step] => self.keys.to_edits(step),
            _ => {
                let first = self.finding.remedies.iter().find_map(Remedy::suggestion);
                first.map(|first| first.steps.iter().flat_map(Step::value_edits).cloned().collect())
            }
        };
        replace_by_values(self.finding.lines.clone(), edits.unwrap_or_default())
    }

    /// Returns a clause that names the Helm key for the Sentinels' password; empty if they need no separate key.
    fn name_sentinel_secret(&self) -> String {
        match self.keys.chart.sentinel_secret {
            Some(key) if self.keys.topology == Topology::Sentinel => {
                format!(", and {} to one with `sentinel auth-pass`", self.keys.key(key))
            }
            _ => String::new(),
        }
    }

    fn add_password(&self) -> Option<Vec<ValueEdit>> {
        self.keys.to_edits(&Step::Password(Some(name_secret(self.workload))))
    }

    /// Returns a note that names the Helm key for `topic`, or that states that the chart has no such key.
    pub(super) fn point_to_topic(&self, topic: ChartTopic) -> Option<Advice> {
        let section = self.keys.section;
        let key = match (topic, section.probes) {
            (ChartTopic::Resources, _) => section.resources.to_owned(),
            (ChartTopic::Field, _) => self.keys.find_key(&self.finding.at.at)?,
            (ChartTopic::Directive(name), _) => return self.lacks_directive(name),
            (ChartTopic::Probes | ChartTopic::StartupProbe, None) => return Some(self.no_value()),
            (ChartTopic::Probes, Some(_)) => return None,
            (ChartTopic::StartupProbe, Some(prefix)) => format!("{prefix}startupProbe"),
            (ChartTopic::Affinity, _) => section.affinity_key(),
            (ChartTopic::Hook, _) => return self.keys.chart.lacks_hooks.then(|| self.no_value()),
            (ChartTopic::SentinelLogin, _) if self.container.role != Role::Sentinel => return None,
            (ChartTopic::SentinelLogin, _) => self.keys.chart.sentinel_secret?.to_owned(),
        };
        Some(self.point_to(&key))
    }

    /// Returns a note that the chart has no value for the directive; `None` if the chart has such a value.
    pub(super) fn lacks_directive(&self, directive: &str) -> Option<Advice> {
        self.keys.section.find_directives(directive).is_none().then(|| self.no_value())
    }

    /// Translates the fix's suggestions into advice on Helm values; `None` if the chart has a value for none of them.
    pub(super) fn word_remedies(&self) -> Option<Advice> {
        self.offer(&self.finding.remedies)
    }

    /// Translates one suggestion into advice on Helm values; `None` if the chart has no value for the suggestion.
    pub(super) fn advise(&self, remedy: impl Into<Remedy>) -> Option<Advice> {
        self.offer(&[remedy.into()])
    }

    fn offer(&self, remedies: &[Remedy]) -> Option<Advice> {
        let resources = self.resources_key();
        let mut choices = Vec::new();
        let mut notes = Vec::new();
        let mut offered = Vec::new();
        for remedy in remedies {
            match remedy {
                Remedy::Suggestion(suggestion) => {
                    let Some(steps) = self.to_values(&suggestion.steps) else {
                        // No Helm value can lower this maxmemory, because the user sets it in their own configuration
                        // file.
                        if let [Step::LowerMaxmemory(_)] = suggestion.steps.as_slice() {
                            notes.push(format!("or {}", suggestion.word_instructions(None)));
                        }
                        continue;
                    };
                    let mut translated = suggestion.clone();
                    translated.steps = steps;
                    choices.push(translated.word_instructions(None));
                    notes.extend(translated.note.clone());
                    offered.push(translated.into());
                }
                Remedy::Decision(Decision::Other(text)) => notes.push(format!("or {text}")),
                Remedy::Decision(Decision::MendLimit { verb, explanation }) => {
                    choices.push(format!("first {verb} {resources}.limits.memory{explanation}"));
                }
                Remedy::Decision(decision) => choices.push(decision.word(&resources)),
            }
        }
        if choices.is_empty() {
            return None;
        }
        notes.insert(0, self.name_chart(&choices.join(choose_separator(remedies))));
        Some(Advice::Set { words: notes.join("; "), remedies: offered })
    }

    /// Returns advice without edits, for Helm values that only the user can supply, such as the name of a Secret.
    pub(super) fn ask_for(&self, text: &str) -> Advice {
        Advice::Set { words: self.name_chart(text), remedies: Vec::new() }
    }

    /// Appends the name of the chart that the user installs to `text`. For a subchart, that is the parent chart.
    pub(super) fn name_chart(&self, text: &str) -> String {
        format!("{text} (Helm values of {})", self.parent.map_or(self.keys.chart.name, |parent| &parent.name))
    }
}
