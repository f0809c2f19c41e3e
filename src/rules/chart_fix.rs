//! A fix in the words of the Helm chart that made the workload. Each rule says what to set; the keys come from the table
//! of charts.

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

/// Advice for the user of a chart.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Advice {
    /// The values to set, in place of the fix's description.
    Set { words: String, remedies: Vec<Remedy> },
    /// A remark after the description.
    Note(String),
}

/// Puts a rule's fix into values; `None` if the chart's values can't do it.
pub(crate) type InValues = fn(&ChartFix) -> Option<Advice>;

/// The part of a chart's values that a rule's findings are about.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ChartTopic {
    Resources,
    /// The field at the finding's place.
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

/// A finding on a release of a known chart.
pub(crate) struct ChartFix<'a> {
    pub(super) context: &'a Context<'a>,
    pub(super) object: &'a Value,
    pub(super) workload: &'a Workload,
    pub(super) finding: &'a Violation,
    pub(super) fix: &'a Fix,
    pub(super) release: ChartRelease,
    /// The container of the finding; the server if the finding names none.
    pub(super) container: &'a Container,
    /// The keys of that container.
    pub(super) keys: ChartKeys<'a>,
    parent: Option<&'a ParentChart>,
}

impl<'a> ChartFix<'a> {
    /// Returns `None` for a finding without a fix, and for a container that the user has added to the chart's.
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

    /// Lists keys with their values, as the object of "set".
    pub(super) fn list_settings(&self, settings: &[ValueSetting]) -> String {
        let mut words = String::new();
        for (index, setting) in settings.iter().enumerate() {
            let before = if index + 1 == settings.len() { " and " } else { ", " };
            let setting = match setting {
                ValueSetting::To(key, value) | ValueSetting::Chosen(key, value) => {
                    format!("{}{} to {value}", if index == 0 { "" } else { before }, self.keys.key(key))
                }
                ValueSetting::With(before, key) => format!("{before}{}", self.keys.key(key)),
            };
            words.push_str(&setting);
        }
        words
    }

    /// Keeps the description, and adds the key that it is about.
    pub(super) fn point_to(&self, key: &str) -> Advice {
        Advice::Note(self.name_chart(&format!("see {}", self.keys.key(key))))
    }

    fn no_value(&self) -> Advice {
        Advice::Note(format!("chart {} has no value for it", self.keys.chart.name))
    }

    pub(super) fn resources_key(&self) -> String {
        self.keys.key(self.keys.section.resources)
    }

    /// Names the preset of Bitnami's charts that the container's resources come from.
    pub(crate) fn preset(&self) -> Option<&'static str> {
        if !self.keys.chart.has_presets {
            return None;
        }
        let owns_request = self.context.owned.contains(&self.container.name, "resources.requests.memory");
        find_preset(self.container.at.join("resources").find(self.object)?, owns_request)
    }

    /// Words the steps of the fix as Helm values, or else its remedies.
    pub(super) fn word_fix(&self) -> Option<Advice> {
        match self.finding.steps.as_slice() {
            [] => self.word_remedies(),
            // A password in a Secret of configuration would reach neither the probes nor the exporter.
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
            // The advice names both request and limit, since a difference between them is a finding.
            [Step::Field { at, value: Value::String(amount), .. }, ..] if at.as_str().ends_with("/memory") => {
                self.advise(Step::Memory(amount.clone()))
            }
            steps => self.advise(steps.to_vec()),
        }
    }

    /// Returns the finding's lines with the chart's values in the place of a manifest's fields. Its remedies must be values already.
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

    /// Returns a clause with the value that gives the password to the Sentinels, if they need one of their own.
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

    /// Names the keys to look at, or says that the chart has none.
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

    /// Says that the chart has no value for a directive, if that is so.
    pub(super) fn lacks_directive(&self, name: &str) -> Option<Advice> {
        self.keys.section.find_directives(name).is_none().then(|| self.no_value())
    }

    /// Words the remedies of the fix as Helm values; `None` if the chart has a value for none of them.
    pub(super) fn word_remedies(&self) -> Option<Advice> {
        self.offer(&self.finding.remedies)
    }

    /// Words one remedy; `None` if the chart lacks a value for it.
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
                        // It is set in a file of the user's own.
                        if let [Step::LowerMaxmemory(_)] = suggestion.steps.as_slice() {
                            notes.push(format!("or {}", suggestion.word_instructions(None)));
                        }
                        continue;
                    };
                    let mut in_values = suggestion.clone();
                    in_values.steps = steps;
                    choices.push(in_values.word_instructions(None));
                    notes.extend(in_values.note.clone());
                    offered.push(in_values.into());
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

    /// Names values that only the user can supply.
    pub(super) fn ask_for(&self, text: &str) -> Advice {
        Advice::Set { words: self.name_chart(text), remedies: Vec::new() }
    }

    /// Adds the name of the chart that the user installs.
    pub(super) fn name_chart(&self, text: &str) -> String {
        format!("{text} (Helm values of {})", self.parent.map_or(self.keys.chart.name, |parent| &parent.name))
    }
}
