//! Translates the steps of a suggestion into Helm values, each with its message. Also adds the values that the release
//! needs along with them, such as the rest of a resources preset.

use serde_json::{Value, json};

use crate::kubernetes::{Place, Pointer};
use crate::rules::advice::chart_fix::ChartFix;
use crate::rules::advice::step::{AdviceClause, AdviceStep, format_value_as_yaml};
use crate::rules::define::door::Door;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::workload::{HelmDirectiveKeys, HelmValueEdit, Probe};

impl ChartFix<'_> {
    /// Translates steps on a manifest into steps on Helm values; `None` if the chart has no value for one of them.
    pub(in crate::rules) fn translate_steps_to_helm_values(&self, steps: &[AdviceStep]) -> Option<Vec<AdviceStep>> {
        let mut values = Vec::new();
        for step in steps {
            values.extend(self.translate_step_to_helm_values(step)?);
        }
        values.extend(self.build_step_keeping_resources_preset(&values));
        Some(values)
    }

    fn translate_step_to_helm_values(&self, step: &AdviceStep) -> Option<Vec<AdviceStep>> {
        let mut edits = match step {
            AdviceStep::Values { .. } => return Some(vec![step.clone()]),
            AdviceStep::Directive { name, value } => {
                return Some(vec![self.build_step_setting_directive(name, value)?]);
            }
            AdviceStep::LowerMaxmemory(bytes) => {
                return Some(vec![self.build_step_setting_directive(MAXMEMORY, &size::format_redis_size(*bytes))?]);
            }
            AdviceStep::Claim(_) if self.keys.section.persistence.is_none() => return None,
            _ => self.keys.translate_step_to_value_edits(step)?,
        };
        if let AdviceStep::ProbeTiming { at, seconds, command: command @ Some(_) } = step
            && self.probe_uses_liveness_timeout(at)
        {
            let at = self.container.at.join("livenessProbe/timeoutSeconds");
            edits.extend(self.keys.translate_step_to_value_edits(&AdviceStep::from_field_change(
                at,
                &json!(seconds),
                command.clone(),
            ))?);
        }
        let (verb, clause_text) = match (step, edits.as_slice()) {
            // An admission warning is too short to list the whole resources preset.
            (AdviceStep::RaiseLimit(amount) | AdviceStep::Memory(amount), _)
                if self.context.door == Door::Admission && self.find_resources_preset().is_some() =>
            {
                (
                    "copy",
                    format!(
                        "the preset to {}, with a memory request and limit of {amount}",
                        self.helm_key_of_resources()
                    ),
                )
            }
            (AdviceStep::Purpose(_), [HelmValueEdit::Set { key, value }]) => {
                ("set", format!("{} in {key}", format_value_as_yaml(value)))
            }
            // The whole `podAntiAffinity` term is too long for a message, so the message only describes it.
            (AdviceStep::Spread { .. }, [HelmValueEdit::Set { key, .. }]) => {
                ("set", format!("a preferred `podAntiAffinity` by `kubernetes.io/hostname` in {key}"))
            }
            (AdviceStep::Exporter { .. }, _) => {
                return Some(edits.into_iter().map(exporter_value_edit_to_step).collect());
            }
            (_, [HelmValueEdit::Set { key, value }, HelmValueEdit::Set { key: other, value: same }])
                if value == same =>
            {
                ("set", format!("{key} and {other} to {}", format_value_as_yaml(value)))
            }
            _ => return Some(edits.into_iter().map(value_edit_to_step).collect()),
        };
        Some(vec![build_helm_values_step(verb, clause_text, edits)])
    }

    /// Returns true if the chart passes the livenessProbe's timeout to the command of the probe at `probe_field`.
    fn probe_uses_liveness_timeout(&self, probe_field: &Pointer) -> bool {
        let probes = &self.container.probes;
        let Some((kind, probe)) = probes.declared().find(|(_, probe)| probe_field.is_within(&probe.at)) else {
            return false;
        };
        let is_like_liveness = probes
            .liveness
            .as_ref()
            .is_some_and(|liveness| last_word_of_probe_command(liveness) == last_word_of_probe_command(probe));
        self.keys.chart.has_probe_scripts && (kind == "startupProbe" || (kind == "readinessProbe" && is_like_liveness))
    }

    /// Returns a step that sets a key in the chart's values.
    pub(in crate::rules) fn build_step_setting_helm_value(&self, key: &str, value: impl Into<Value>) -> AdviceStep {
        value_edit_to_step(self.keys.build_set_value_edit(key, value))
    }

    /// Returns a step that copies the rest of Bitnami's resources preset, if `steps` set a field of `resources`. The
    /// chart ignores the whole preset as soon as one such field is set.
    fn build_step_keeping_resources_preset(&self, steps: &[AdviceStep]) -> Option<AdviceStep> {
        let key = self.helm_key_of_resources();
        let edits = steps.iter().flat_map(AdviceStep::helm_value_edits);
        let fields: Vec<&str> =
            edits.filter_map(|edit| edit.dotted_values_key().strip_prefix(&key)?.strip_prefix('.')).collect();
        if fields.is_empty() || self.find_resources_preset().is_none() {
            return None;
        }
        let resources = self.container.at.join("resources").find(self.object)?;
        let mut kept = json!({});
        for kind in ["requests", "limits"] {
            for (name, amount) in resources.get(kind).and_then(Value::as_object).into_iter().flatten() {
                if !fields.contains(&format!("{kind}.{name}").as_str()) {
                    json_patch::merge(&mut kept, &json!({kind: {name: amount}}));
                }
            }
        }
        let text = match self.context.door {
            Door::Admission if fields.contains(&"limits.memory") => return None,
            Door::Admission => "the preset's memory".to_owned(),
            Door::Files | Door::Cluster => format!("the preset's {} in {key}", format_value_as_yaml(&kept)),
        };
        Some(build_helm_values_step("keep", text, vec![HelmValueEdit::Set { key, value: kept }]))
    }

    /// Returns a step that sets a directive in Helm values. A directive that is already set is changed in the key that
    /// it comes from.
    fn build_step_setting_directive(&self, directive: &str, value: &str) -> Option<AdviceStep> {
        let section = self.keys.section;
        if section.fixed_directives.contains(&directive) {
            return None;
        }
        let is_owned = self.context.owned.contains(&self.container.name, directive);
        let current = self.container.config.as_ref()?.directive(directive);
        let current = current.value().filter(|_| !is_owned);
        let keys = match current {
            Some(current) => self.find_helm_key_of_directive_at(&current.origin)?,
            None => section.directives.filter(|_| self.reads_only_config_maps_of_chart())?,
        };
        let is_default = section.default_lines.iter().any(|line| line.split(' ').next() == Some(directive));
        let default_lines =
            section.list_default_config_lines_lost_by_setting_key(&keys.values_key_for_directive(directive));
        let edit = keys.build_directive_edit(self.keys.prefix, directive, value, default_lines);
        let plain = keys.format_assignment_for_advice(self.keys.prefix, directive, value);
        let text = match (keys.find_config_lines_key_as_alternative_to_maxmemory_key(directive), section.later_lines) {
            _ if current.is_none() || is_default => {
                plain + &self.format_reminder_to_keep_default_lines(default_lines, directive)
            }
            (Some(other), _) => {
                format!("{} (or its line in {}) to {value}", edit.key, self.keys.with_subchart_prefix(other))
            }
            (_, Some(later)) => format!("{plain} (or its line in {})", self.keys.with_subchart_prefix(later)),
            _ => plain,
        };
        Some(build_helm_values_step("set", text, vec![HelmValueEdit::Directive(edit)]))
    }

    /// Returns a clause that asks the user to keep the chart's default redis.conf lines that are in effect, because
    /// setting their Helm key would drop them.
    fn format_reminder_to_keep_default_lines(&self, default_lines: &[&str], changed_directive: &str) -> String {
        let Some(config) = &self.container.config else { return String::new() };
        let mut kept = Vec::new();
        for line in default_lines {
            let Some((directive, value)) = line.split_once(' ') else { continue };
            let current = config.directive(directive);
            let is_in_effect =
                current.value().is_some_and(|setting| setting.value.trim_matches('"') == value.trim_matches('"'));
            if is_in_effect && directive != changed_directive {
                kept.push(format!("`{line}`"));
            }
        }
        if kept.is_empty() { String::new() } else { format!(" (keep {} there)", kept.join(", ")) }
    }

    /// Returns the Helm key that renders the redis.conf line or the command-line option at `origin`.
    pub(in crate::rules) fn find_helm_key_of_directive_at(&self, origin: &Place) -> Option<HelmDirectiveKeys> {
        let file = origin.at.segments().last().unwrap_or_default();
        let is_in_config_map = origin.object.kind == "ConfigMap";
        let is_in_container = !is_in_config_map && origin.at.is_within(&self.container.at);
        if is_in_container && origin.at.is_within(&self.container.at.join("env")) {
            return None;
        }
        // A directive from a file that an init script has edited has the whole container as its origin.
        if origin.at == self.container.at && !is_in_config_map {
            return self.keys.section.directives.filter(|_| self.reads_only_config_maps_of_chart());
        }
        if is_in_container || (is_in_config_map && file.starts_with("start-")) {
            return self.keys.section.keys_for_command_line_options();
        }
        self.keys.section.keys_for_config_file(&file).filter(|_| self.reads_only_config_maps_of_chart())
    }

    fn reads_only_config_maps_of_chart(&self) -> bool {
        let files = self.container.config.iter().flat_map(|config| &config.files);
        let mut config_maps = files.map(|file| &file.object).filter(|object| object.kind == "ConfigMap");
        config_maps.all(|config_map| {
            self.release.is_config_map_presumably_rendered_by_chart(&self.workload.object.name, &config_map.name)
        })
    }
}

fn build_helm_values_step(verb: &'static str, clause_text: String, edits: Vec<HelmValueEdit>) -> AdviceStep {
    AdviceStep::Values { clause: AdviceClause { verb, rest: clause_text }, edits }
}

fn value_edit_to_step(edit: HelmValueEdit) -> AdviceStep {
    let text = match &edit {
        HelmValueEdit::Set { key, value } => format!("{key} to {}", format_value_as_yaml(value)),
        HelmValueEdit::AtLeast { key, size } => format!("{key} to {size} or more"),
        HelmValueEdit::Directive(edit) => format!("`{} {}` in {}", edit.name, edit.value, edit.key),
    };
    build_helm_values_step("set", text, vec![edit])
}

/// Converts an edit of the exporter's values to a step. A map is too long for a message, so only its key is named; the
/// finding's snippet shows the map.
fn exporter_value_edit_to_step(edit: HelmValueEdit) -> AdviceStep {
    match &edit {
        HelmValueEdit::Set { key, value: Value::Object(_) } => {
            build_helm_values_step("fill in", key.clone(), vec![edit])
        }
        _ => value_edit_to_step(edit),
    }
}

fn last_word_of_probe_command(probe: &Probe) -> Option<&str> {
    probe.declared.pointer("/exec/command")?.as_array()?.last()?.as_str()?.rsplit(' ').next()
}
