//! Rewrites the advice of a fix in terms of the values of the Helm chart that rendered the workload. Each rule supplies
//! the setting to change, and the table of known charts supplies the key in `values.yaml`.

use serde_json::Value;

use crate::rules::advice::chart_values::ChartKeys;
use crate::rules::advice::lines::{
    AdviceSnippet, choose_password_secret_name, replace_manifest_snippets_with_helm_values,
};
use crate::rules::advice::remedy::{AdviceOption, Decision, choose_separator_between_options};
use crate::rules::advice::step::AdviceStep;
use crate::rules::define::context::Context;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::Fix;
use crate::workload::{
    ChartRelease, Container, HelmValueEdit, ParentChart, RequiredHelmValue, Role, Topology, Workload,
    find_name_of_matching_bitnami_resources_preset,
};

/// The advice of a finding for a user who installs the workload with a Helm chart.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum HelmAdvice {
    /// The Helm values to set, as a message and as data. The message replaces the fix's description.
    SetValues { message: String, remedies: Vec<AdviceOption> },
    /// A note that is appended to the fix's description.
    Note(String),
}

/// A function that translates a rule's fix into Helm values; it returns `None` if the chart has no value for the fix.
pub(crate) type TranslateToHelmValues = fn(&ChartFix) -> Option<HelmAdvice>;

/// The part of a chart's values that a rule's findings are about.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ChartTopic {
    Resources,
    /// The Helm value that renders the field at the finding's place.
    Field,
    Directive(&'static str),
    /// The line at the finding's place, if that is in a configuration file or sets this directive.
    Line(&'static str),
    Claim,
    Image,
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
    pub(in crate::rules) context: &'a Context<'a>,
    pub(in crate::rules) object: &'a Value,
    pub(in crate::rules) workload: &'a Workload,
    pub(in crate::rules) finding: &'a Finding,
    pub(in crate::rules) fix: &'a Fix,
    pub(in crate::rules) release: ChartRelease,
    /// The container that the finding names, or the first server if the finding names none.
    pub(in crate::rules) container: &'a Container,
    /// The keys in the chart's values that configure `container`.
    pub(in crate::rules) keys: ChartKeys<'a>,
    /// True if the chart was rendered under its own name, because no release names it.
    pub(crate) is_release_name_guessed: bool,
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
        finding: &'a Finding,
    ) -> Option<Self> {
        let named = workload.redis_containers().find(|container| finding.container.as_ref() == Some(&container.name));
        let container = named.or_else(|| workload.servers().next())?;
        if workload.containers.iter().find(|first| first.role == container.role)?.name != container.name {
            return None;
        }
        let keys = ChartKeys::for_container(release, workload, container, parent.map_or("", |parent| &parent.prefix))?;
        Some(Self {
            context,
            object,
            workload,
            finding,
            fix: finding.fix.as_ref()?,
            release,
            container,
            keys,
            is_release_name_guessed: false,
            parent,
        })
    }

    /// Formats Helm keys with their values, such as `a to 1 and b to 2`, to follow the verb "set" in a message.
    pub(in crate::rules) fn format_helm_settings(&self, settings: &[RequiredHelmValue]) -> String {
        let mut text = String::new();
        for (index, setting) in settings.iter().enumerate() {
            let separator = if index + 1 == settings.len() { " and " } else { ", " };
            let setting = match setting {
                RequiredHelmValue::To(key, value) | RequiredHelmValue::Chosen(key, value) => {
                    format!(
                        "{}{} to {value}",
                        if index == 0 { "" } else { separator },
                        self.keys.with_subchart_prefix(key)
                    )
                }
                RequiredHelmValue::With(separator, key) => {
                    format!("{separator}{}", self.keys.with_subchart_prefix(key))
                }
            };
            text.push_str(&setting);
        }
        text
    }

    /// Returns a note that refers the user to a Helm key. The fix keeps its own description.
    pub(in crate::rules) fn note_referring_to_key(&self, key: &str) -> HelmAdvice {
        HelmAdvice::Note(self.append_chart_name(&format!("see {}", self.keys.with_subchart_prefix(key))))
    }

    fn note_that_chart_has_no_value(&self) -> HelmAdvice {
        HelmAdvice::Note(format!("chart {} has no value for it", self.keys.chart.name))
    }

    pub(in crate::rules) fn helm_key_of_resources(&self) -> String {
        self.keys.with_subchart_prefix(self.keys.section.resources)
    }

    /// Returns the name of the Bitnami `resourcesPreset` that the container's resources come from, if any.
    pub(crate) fn find_resources_preset(&self) -> Option<&'static str> {
        if !self.keys.chart.has_presets {
            return None;
        }
        let owns_request = self.context.owned.contains(&self.container.name, "resources.requests.memory");
        find_name_of_matching_bitnami_resources_preset(
            self.container.at.join("resources").find(self.object)?,
            owns_request,
        )
    }

    /// Translates the fix's steps into advice on Helm values. For a fix without steps, translates its suggestions.
    pub(in crate::rules) fn translate_fix_to_helm_advice(&self) -> Option<HelmAdvice> {
        match self.finding.steps() {
            [] => self.translate_own_suggestions_to_helm_advice(),
            // A password inside a Secret with configuration lines would reach neither the probes nor the exporter.
            [AdviceStep::Password(None)]
                if self.keys.chart.password_keys.secret_key.is_none()
                    && self.build_password_value_edits().is_some() =>
            {
                let edits = self.build_password_value_edits()?;
                let keys: Vec<&str> = edits.iter().map(HelmValueEdit::dotted_values_key).collect();
                Some(
                    self.helm_advice_without_edits(&format!(
                        "set {} to pass a password from a Secret",
                        keys.join(", ")
                    )),
                )
            }
            [AdviceStep::Password(None)] => match self.keys.chart.list_values_that_enable_password() {
                Some(settings) => Some(self.helm_advice_without_edits(&format!(
                    "set {}{}",
                    self.format_helm_settings(&settings),
                    self.format_sentinel_password_clause()
                ))),
                None => self.note_if_chart_cannot_set_directive("requirepass"),
            },
            [step @ AdviceStep::ExporterPassword(_)] => {
                let edits = self.keys.translate_step_to_value_edits(step)?;
                Some(self.helm_advice_without_edits(&format!(
                    "set REDIS_PASSWORD from the server's Secret in {}",
                    edits.first()?.dotted_values_key()
                )))
            }
            [step @ AdviceStep::Directive { name, .. }] if !self.fix.edits.is_empty() => self
                .translate_suggestion_to_helm_advice(step.clone())
                .or_else(|| self.note_if_chart_cannot_set_directive(name)),
            // The advice sets both the request and the limit, because a difference between them is another finding.
            [AdviceStep::Field { at, value: Value::String(amount), .. }, ..] if at.as_str().ends_with("/memory") => {
                self.translate_suggestion_to_helm_advice(AdviceStep::Memory(amount.clone()))
            }
            steps => self.translate_suggestion_to_helm_advice(steps.to_vec()),
        }
    }

    /// Returns the finding's snippets, with Helm values instead of manifest fields. The finding's suggestions must
    /// already be translated into Helm values.
    pub(crate) fn build_helm_values_snippets(&self) -> Vec<AdviceSnippet> {
        let edits: Option<Vec<HelmValueEdit>> = match self.finding.steps() {
            [AdviceStep::Password(None)] => self.build_password_value_edits(),
            [step] => self.keys.translate_step_to_value_edits(step),
            _ => {
                let first = self.finding.options().iter().find_map(AdviceOption::as_suggestion);
                first.map(|first| first.steps.iter().flat_map(AdviceStep::helm_value_edits).cloned().collect())
            }
        };
        replace_manifest_snippets_with_helm_values(self.finding.lines.clone(), edits.unwrap_or_default())
    }

    /// Returns a clause that names the Helm key for the Sentinels' password; empty if they need no separate key.
    fn format_sentinel_password_clause(&self) -> String {
        match self.keys.chart.sentinel_secret {
            Some(key) if self.keys.topology == Topology::Sentinel => {
                format!(", and {} to one with `sentinel auth-pass`", self.keys.with_subchart_prefix(key))
            }
            _ => String::new(),
        }
    }

    fn build_password_value_edits(&self) -> Option<Vec<HelmValueEdit>> {
        self.keys.translate_step_to_value_edits(&AdviceStep::Password(Some(choose_password_secret_name(self.workload))))
    }

    /// Returns a note that names the Helm key for `topic`, or that states that the chart has no such key.
    pub(in crate::rules) fn note_referring_to_key_for_topic(&self, topic: ChartTopic) -> Option<HelmAdvice> {
        let section = self.keys.section;
        let key = match (topic, section.probes) {
            (ChartTopic::Resources, _) => section.resources.to_owned(),
            (ChartTopic::Field, _) => self.keys.find_helm_key_for_field(&self.finding.at.at)?,
            (ChartTopic::Directive(name), _) => return self.note_if_chart_cannot_set_directive(name),
            (ChartTopic::Line(name), _) => self.find_helm_key_of_line(name)?,
            (ChartTopic::Claim, _) => section.persistence?.first().copied().or(section.claim_size)?.to_owned(),
            (ChartTopic::Image, _) if self.keys.chart.images.is_empty() || self.container.role == Role::Sentinel => {
                return None;
            }
            (ChartTopic::Image, _) => "image".to_owned(),
            (ChartTopic::Probes | ChartTopic::StartupProbe, None) => return Some(self.note_that_chart_has_no_value()),
            (ChartTopic::Probes, Some(_)) => return None,
            (ChartTopic::StartupProbe, Some(prefix)) => format!("{prefix}startupProbe"),
            (ChartTopic::Affinity, _) => section.affinity_key(),
            (ChartTopic::Hook, _) => return self.keys.chart.lacks_hooks.then(|| self.note_that_chart_has_no_value()),
            (ChartTopic::SentinelLogin, _) if self.container.role != Role::Sentinel => return None,
            (ChartTopic::SentinelLogin, _) => self.keys.chart.sentinel_secret?.to_owned(),
        };
        Some(self.note_referring_to_key(&key))
    }

    /// Returns `None` for a place that is no line of the configuration, such as a mount or a Service.
    fn find_helm_key_of_line(&self, directive: &str) -> Option<String> {
        let (config, place) = (self.container.config.as_ref()?, &self.finding.at);
        let setting = config.directive(directive);
        let mut sources = config.files.iter().chain(setting.value().map(|setting| &setting.origin));
        if !sources.any(|source| source.object == place.object && source.at == place.at) {
            return None;
        }
        Some(self.find_helm_key_of_directive_at(place)?.values_key_of_directive_or_its_enclosing_map(directive))
    }

    /// Returns a note that the chart has no value for the directive; `None` if the chart has such a value.
    pub(in crate::rules) fn note_if_chart_cannot_set_directive(&self, directive: &str) -> Option<HelmAdvice> {
        self.keys
            .section
            .find_helm_keys_unless_chart_fixes_directive(directive)
            .is_none()
            .then(|| self.note_that_chart_has_no_value())
    }

    /// Translates the fix's suggestions into advice on Helm values; `None` if the chart has a value for none of them.
    pub(in crate::rules) fn translate_own_suggestions_to_helm_advice(&self) -> Option<HelmAdvice> {
        self.translate_suggestions_to_helm_advice(self.finding.options())
    }

    /// Translates one suggestion into advice on Helm values; `None` if the chart has no value for the suggestion.
    pub(in crate::rules) fn translate_suggestion_to_helm_advice(
        &self,
        remedy: impl Into<AdviceOption>,
    ) -> Option<HelmAdvice> {
        self.translate_suggestions_to_helm_advice(&[remedy.into()])
    }

    fn translate_suggestions_to_helm_advice(&self, remedies: &[AdviceOption]) -> Option<HelmAdvice> {
        let resources = self.helm_key_of_resources();
        let mut choices = Vec::new();
        let mut notes = Vec::new();
        let mut offered = Vec::new();
        for remedy in remedies {
            match remedy {
                AdviceOption::Suggestion(suggestion) => {
                    let Some(steps) = self.translate_steps_to_helm_values(&suggestion.steps) else {
                        // No Helm value can lower this maxmemory, because the user sets it in their own configuration
                        // file.
                        if let [AdviceStep::LowerMaxmemory(_)] = suggestion.steps.as_slice() {
                            notes.push(format!("or {}", suggestion.format_with_condition_and_precautions(None)));
                        }
                        continue;
                    };
                    let mut translated = suggestion.clone();
                    translated.steps = steps;
                    choices.push(translated.format_with_condition_and_precautions(None));
                    notes.extend(translated.note.clone());
                    offered.push(translated.into());
                }
                AdviceOption::Decision(Decision::Other(text)) => notes.push(format!("or {text}")),
                AdviceOption::Decision(Decision::ChangeLimit { verb, explanation }) => {
                    choices.push(format!("first {verb} {resources}.limits.memory{explanation}"));
                }
                AdviceOption::Decision(decision) => choices.push(decision.format_instruction(&resources)),
            }
        }
        if choices.is_empty() {
            return None;
        }
        notes.insert(0, self.append_chart_name(&choices.join(choose_separator_between_options(remedies))));
        Some(HelmAdvice::SetValues { message: notes.join("; "), remedies: offered })
    }

    /// Returns advice without edits, for Helm values that only the user can supply, such as the name of a Secret.
    pub(in crate::rules) fn helm_advice_without_edits(&self, text: &str) -> HelmAdvice {
        HelmAdvice::SetValues { message: self.append_chart_name(text), remedies: Vec::new() }
    }

    /// Appends the name of the chart that the user installs to `text`. For a subchart, that is the parent chart.
    pub(in crate::rules) fn append_chart_name(&self, text: &str) -> String {
        format!("{text} (Helm values of {})", self.parent.map_or(self.keys.chart.name, |parent| &parent.name))
    }
}
