//! Turns the steps of a suggestion into the values of a known chart. Each value and its words are made together.

use serde_json::{Value, json};

use super::chart_fix::ChartFix;
use super::info::Door;
use super::maxmemory::size::{self, MAXMEMORY};
use super::step::{Clause, Step, word_value};
use crate::kubernetes::{Place, Pointer};
use crate::purpose::PURPOSE;
use crate::workload::{DirectiveEdit, Directives, Topology, ValueEdit, ValueSetting};

/// The files that all servers of a release share.
const SHARED_FILES: [&str; 2] = ["redis.conf", "valkey.conf"];

impl ChartFix<'_> {
    /// Returns `None` if the chart has no value for one of the steps.
    pub(super) fn to_values(&self, steps: &[Step]) -> Option<Vec<Step>> {
        let mut values = Vec::new();
        let mut resources = Vec::new();
        for step in steps {
            values.extend(self.values_of(step)?);
            match step {
                Step::RaiseLimit(_) | Step::Memory(_) => resources.extend(["requests.memory", "limits.memory"]),
                Step::CpuRequest(_) => resources.push("requests.cpu"),
                Step::CpuLimit(_) => resources.push("limits.cpu"),
                _ => {}
            }
        }
        if !resources.is_empty() {
            values.extend(self.keep_preset(&resources));
        }
        Some(values)
    }

    fn values_of(&self, step: &Step) -> Option<Vec<Step>> {
        let (chart, keys) = (self.release.chart, self.keys);
        let value = match step {
            Step::Directive { name, value } => self.assignment(name, value)?,
            Step::LowerMaxmemory(bytes) => self.assignment(MAXMEMORY, &size::directive(*bytes))?,
            Step::RaiseLimit(amount) | Step::Memory(amount) => self.set_memory(amount),
            Step::CpuRequest(amount) => self.set(&format!("{}.requests.cpu", keys.resources), amount.as_str()),
            Step::CpuLimit(cores) => self.set(&format!("{}.limits.cpu", keys.resources), *cores),
            Step::Field { object: None, at, value } => self.set(&self.find_key(at)?, value.clone()),
            Step::Quorum { new, .. } => self.set(chart.quorum?, *new),
            Step::Purpose(purpose) => self.add(&keys.pod_annotations_key(), json!({PURPOSE: purpose.name()})),
            Step::Claim(size) => {
                keys.persistence?;
                let switches = keys.persistence_switches().map(|key| self.set(key, true));
                return Some(switches.chain(self.size_claim(size)).collect());
            }
            Step::ClaimSize { size, .. } => self.size_claim(size)?,
            Step::Recreate => self.set(keys.strategy?, "Recreate"),
            Step::DisruptionBudget => return self.set_all(keys.disruption_budget?),
            Step::Values { .. } => step.clone(),
            Step::Field { .. } | Step::HeadlessService(_) | Step::Flag { .. } => return None,
        };
        Some(vec![value])
    }

    /// Returns the key that a field of the workload is made from.
    fn find_key(&self, at: &Pointer) -> Option<String> {
        let chart = self.release.chart;
        if let Some(field) = at.as_str().strip_prefix(self.container.at.key("resources").as_str()) {
            return Some(format!("{}{}", self.keys.resources, field.replace('/', ".")));
        }
        match at.as_str() {
            "/spec/replicas" if self.workload.topology == Topology::Sentinel => chart.sentinel_pods.map(str::to_owned),
            "/spec/replicas" => chart.cluster_pods.map(str::to_owned),
            "/spec/podManagementPolicy" => self.keys.pod_management.map(str::to_owned),
            "/spec/template/spec/terminationGracePeriodSeconds" => self.keys.grace_period.map(str::to_owned),
            _ => None,
        }
    }

    /// Sets a key of the chart. Helm shares those below `global` with the chart's parent.
    pub(super) fn set(&self, key: &str, value: impl Into<Value>) -> Step {
        let key = if key.starts_with("global.") { key.to_owned() } else { self.key(key) };
        let value = value.into();
        values("set", format!("{key} to {}", word_value(&value)), vec![ValueEdit::Set { key, value }])
    }

    /// Adds members to a map.
    pub(super) fn add(&self, key: &str, value: Value) -> Step {
        let key = self.key(key);
        values("set", format!("{} in {key}", word_value(&value)), vec![ValueEdit::Set { key, value }])
    }

    /// Sets several keys to one value.
    pub(super) fn set_each(&self, keys: &[String], value: &Value) -> Step {
        let keys: Vec<String> = keys.iter().map(|key| self.key(key)).collect();
        let words = format!("{} to {}", keys.join(" and "), word_value(value));
        values("set", words, keys.into_iter().map(|key| ValueEdit::Set { key, value: value.clone() }).collect())
    }

    /// Returns `None` if the user has to supply one of the values.
    pub(super) fn set_all(&self, settings: &[ValueSetting]) -> Option<Vec<Step>> {
        let mut steps = Vec::new();
        for setting in settings {
            let (key, value) = setting.literal()?;
            steps.push(self.set(key, value));
        }
        Some(steps)
    }

    fn size_claim(&self, size: &str) -> Option<Step> {
        let key = self.key(self.keys.claim_size?);
        Some(values("set", format!("{key} to {size} or more"), vec![ValueEdit::AtLeast { key, size: size.to_owned() }]))
    }

    /// Names both request and limit, since a difference between them is a finding.
    fn set_memory(&self, amount: &str) -> Step {
        let keys = ["requests", "limits"].map(|kind| format!("{}.{kind}.memory", self.keys.resources));
        let mut step = self.set_each(&keys, &amount.into());
        // A warning has no room for the whole preset.
        if self.context.door == Door::Admission
            && self.preset().is_some()
            && let Step::Values { clause, .. } = &mut step
        {
            let rest = format!("the preset to {}, with a memory request and limit of {amount}", self.resources_key());
            *clause = Clause { verb: "copy", rest };
        }
        step
    }

    /// Returns the rest of the preset, which the chart drops once these fields of `resources` are set.
    fn keep_preset(&self, fields: &[&str]) -> Option<Step> {
        self.preset()?;
        let resources = self.container.at.join("resources").find(self.object)?;
        let mut kept = json!({});
        for kind in ["requests", "limits"] {
            for (name, amount) in resources.get(kind).and_then(Value::as_object).into_iter().flatten() {
                if !fields.contains(&format!("{kind}.{name}").as_str()) {
                    json_patch::merge(&mut kept, &json!({kind: {name: amount}}));
                }
            }
        }
        let key = self.resources_key();
        let words = match self.context.door {
            Door::Admission if fields.contains(&"limits.memory") => return None,
            Door::Admission => "the preset's memory".to_owned(),
            Door::Files | Door::Cluster => format!("the preset's {} in {key}", word_value(&kept)),
        };
        Some(values("keep", words, vec![ValueEdit::Set { key, value: kept }]))
    }

    /// Sets a directive. One that is set already is changed in the key that it comes from.
    pub(super) fn assignment(&self, name: &str, value: &str) -> Option<Step> {
        if self.keys.fixed_directives.contains(&name) {
            return None;
        }
        let is_owned = self.context.owned.contains(&self.container.name, name);
        let current = self.container.config.as_ref()?.directive(name);
        let current = current.value().filter(|_| !is_owned);
        let keys = match current {
            Some(current) => self.source_of(&current.origin)?,
            None => self.keys.directives.filter(|_| self.reads_charts_files())?,
        };
        let is_default = self.keys.default_lines.iter().any(|line| line.split(' ').next() == Some(name));
        let plain = keys.assignment(self.prefix(), name, value);
        let words = match (keys, self.keys.later_lines) {
            _ if current.is_none() || is_default => plain + &self.keep_lines(keys, name),
            (Directives::Named { others, .. }, _) if keys.key(name) != others => {
                format!("{} (or its line in {}) to {value}", self.key(&keys.key(name)), self.key(others))
            }
            (_, Some(later)) => format!("{plain} (or its line in {})", self.key(later)),
            _ => plain,
        };
        let line = DirectiveEdit {
            prefix: self.prefix().to_owned(),
            keys,
            default_lines: self.keys.lines_replaced_by(&keys.key(name)),
            name: name.to_owned(),
            value: value.to_owned(),
        };
        Some(values("set", words, vec![ValueEdit::Directive(line)]))
    }

    /// Returns a clause with the default lines that are in effect, and that setting this key would drop.
    fn keep_lines(&self, keys: Directives, name: &str) -> String {
        let Some(config) = &self.container.config else { return String::new() };
        let mut kept = Vec::new();
        for line in self.keys.lines_replaced_by(&keys.key(name)) {
            let Some((directive, value)) = line.split_once(' ') else { continue };
            let current = config.directive(directive);
            let holds = current.value().is_some_and(|it| it.value.trim_matches('"') == value.trim_matches('"'));
            if holds && directive != name {
                kept.push(format!("`{line}`"));
            }
        }
        if kept.is_empty() { String::new() } else { format!(" (keep {} there)", kept.join(", ")) }
    }

    /// Returns the key that a line or an option at this place comes from.
    pub(super) fn source_of(&self, origin: &Place) -> Option<Directives> {
        let file = origin.at.segments().last().unwrap_or_default();
        let is_in_config_map = origin.object.kind == "ConfigMap";
        let is_in_container = !is_in_config_map && origin.at.is_within(&self.container.at);
        if is_in_container && origin.at.is_within(&self.container.at.join("env")) {
            return None;
        }
        // A file that an init script has edited has no place of its own.
        if origin.at == self.container.at && !is_in_config_map {
            return self.keys.directives.filter(|_| self.reads_charts_files());
        }
        if is_in_container || (is_in_config_map && file.starts_with("start-")) {
            return self.keys.options.map(Directives::Options);
        }
        let shared = self.keys.shared_lines.filter(|_| SHARED_FILES.contains(&file.as_str()));
        shared.map(Directives::Lines).or(self.keys.directives).filter(|_| self.reads_charts_files())
    }

    fn reads_charts_files(&self) -> bool {
        let files = self.container.config.iter().flat_map(|config| &config.files);
        let mut config_maps = files.map(|file| &file.object).filter(|object| object.kind == "ConfigMap");
        config_maps.all(|config_map| self.release.makes_config_map(&self.workload.object.name, &config_map.name))
    }
}

fn values(verb: &'static str, rest: String, edits: Vec<ValueEdit>) -> Step {
    Step::Values { clause: Clause { verb, rest }, edits }
}
