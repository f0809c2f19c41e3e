//! A fix in the words of the Helm chart that made the workload. Each rule says what to set; the keys come from the table
//! of charts.

use serde_json::{Value, json};

use super::context::Context;
use super::finding::{Edit, Fix};
use super::info::Door;
use super::maxmemory::size::{self, MAXMEMORY};
use super::remedy::{IMMUTABLE_TEMPLATES, Remedy, word_for_fields};
use super::violation::Violation;
use crate::kubernetes::{Place, plain};
use crate::workload::{
    ChartRelease, Container, Directives, ParentChart, Role, Section, Topology, ValueSetting, Workload, find_preset,
};

/// Advice for the user of a chart.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Advice {
    /// The values to set, in place of the fix's description.
    Set(String),
    /// A remark after the description.
    Note(String),
}

/// Puts a rule's fix into values; `None` if the chart's values can't do it.
pub(crate) type InValues = fn(&ChartFix) -> Option<Advice>;

/// The files that all servers of a release share.
const SHARED_FILES: [&str; 2] = ["redis.conf", "valkey.conf"];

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
    pub(super) keys: &'static Section,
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
        let keys = release.section(container.role == Role::Sentinel)?;
        Some(Self { context, object, workload, finding, fix: finding.fix.as_ref()?, release, container, keys, parent })
    }

    /// Returns a key of the chart as the user writes it. Every key in advice goes through here, except those below `global`.
    pub(super) fn key(&self, key: &str) -> String {
        format!("{}{key}", self.prefix())
    }

    fn prefix(&self) -> &str {
        self.parent.map_or("", |parent| &parent.prefix)
    }

    fn installed_chart(&self) -> &str {
        self.parent.map_or(self.release.chart.name, |parent| &parent.name)
    }

    /// Lists keys with their values, as the object of "set".
    pub(super) fn list_settings(&self, settings: &[ValueSetting]) -> String {
        let mut parts = Vec::new();
        for (index, setting) in settings.iter().enumerate() {
            let separator = match index {
                0 => "",
                _ if index + 1 == settings.len() => " and ",
                _ => ", ",
            };
            parts.push(match setting {
                ValueSetting::To(key, value) => format!("{separator}{} to {value}", self.key(key)),
                ValueSetting::With(words, key) => format!("{words}{}", self.key(key)),
            });
        }
        parts.concat()
    }

    /// Names the chart after the text.
    pub(super) fn advise(&self, text: &str) -> Advice {
        Advice::Set(format!("{text} (Helm values of {})", self.installed_chart()))
    }

    /// Adds what the user has to know before setting the values.
    pub(super) fn advise_with(&self, text: &str, remark: &str) -> Advice {
        Advice::Set(format!("{text} (Helm values of {}); {remark}", self.installed_chart()))
    }

    /// Keeps the description, and adds the key that it is about.
    pub(super) fn point_to(&self, key: &str) -> Advice {
        self.point_to_all(&self.key(key))
    }

    /// Does the same for a phrase that names whole keys.
    pub(super) fn point_to_all(&self, keys: &str) -> Advice {
        Advice::Note(format!("see {keys} (Helm values of {})", self.installed_chart()))
    }

    pub(super) fn no_value(&self) -> Advice {
        Advice::Note(format!("chart {} has no value for it", self.release.chart.name))
    }

    /// Says that the chart takes no directives, if that is so.
    pub(super) fn lacks_directives(&self) -> Option<Advice> {
        self.keys.directives.is_none().then(|| self.no_value())
    }

    pub(super) fn resources_key(&self) -> String {
        self.key(self.keys.resources)
    }

    /// Names the preset of Bitnami's charts that the container's resources come from.
    pub(crate) fn preset(&self) -> Option<&'static str> {
        if !self.release.chart.is_bitnamis() {
            return None;
        }
        let owns_request = self.context.owned.contains(&self.container.name, "resources.requests.memory");
        find_preset(self.container.at.join("resources").find(self.object)?, owns_request)
    }

    pub(super) fn set_memory(&self, amount: &str) -> Advice {
        self.advise(&self.memory_values(amount))
    }

    /// Names both request and limit, since a difference between them is a finding.
    fn memory_values(&self, amount: &str) -> String {
        let key = self.resources_key();
        if self.context.door == Door::Admission && self.preset().is_some() {
            // A warning has no room for the whole preset.
            return format!("copy the preset to {key}, with a memory request and limit of {amount}");
        }
        let kept = self.keep_preset(&["requests.memory", "limits.memory"]);
        format!("set {key}.requests.memory and {key}.limits.memory to {amount}{kept}")
    }

    /// Raises the memory. A replica must hold all that its master does, and may have other keys.
    pub(super) fn raise_memory(&self, amount: &str) -> String {
        let is_master = matches!(self.keys.resources, "master.resources" | "primary.resources");
        let has_replicas = is_master && self.workload.topology == Topology::Replication;
        self.memory_values(amount) + if has_replicas { " (its replicas need as much)" } else { "" }
    }

    /// Returns a clause with the rest of the preset, which the chart drops once these fields of `resources` are set.
    pub(super) fn keep_preset(&self, fields: &[&str]) -> String {
        let (Some(_), Some(resources)) = (self.preset(), self.container.at.join("resources").find(self.object)) else {
            return String::new();
        };
        if self.context.door == Door::Admission {
            return ", beside the preset's memory request and limit".to_owned();
        }
        let mut kept = json!({});
        for kind in ["requests", "limits"] {
            for (name, amount) in resources.get(kind).and_then(Value::as_object).into_iter().flatten() {
                if !fields.contains(&format!("{kind}.{name}").as_str()) {
                    json_patch::merge(&mut kept, &json!({kind: {name: amount}}));
                }
            }
        }
        format!(", and keep the preset's `{}` in {}", to_flow_yaml(&kept), self.resources_key())
    }

    /// Words the remedies of the fix as Helm values; `None` if the chart has a value for none of them.
    pub(super) fn word_remedies(&self) -> Option<Advice> {
        let mut choices = Vec::new();
        let mut notes = Vec::new();
        for remedy in &self.finding.remedies {
            choices.extend(self.word_remedy(remedy));
            match remedy {
                Remedy::SetDirectiveWithMaster { .. } => notes.push("its master needs the same line".to_owned()),
                Remedy::SetClaimSize { is_template: true, .. } => notes.push(IMMUTABLE_TEMPLATES.to_owned()),
                Remedy::Text(text) => notes.push(format!("or {text}")),
                _ => {}
            }
        }
        if choices.is_empty() {
            return None;
        }
        let choices = choices.join(", or ");
        Some(if notes.is_empty() { self.advise(&choices) } else { self.advise_with(&choices, &notes.join("; ")) })
    }

    pub(super) fn word_remedy(&self, remedy: &Remedy) -> Option<String> {
        let resources = self.resources_key();
        Some(match remedy {
            Remedy::SetDirective { name, value, needs: None } | Remedy::SetDirectiveWithMaster { name, value } => {
                format!("set {}", self.assignment(name, value)?)
            }
            Remedy::SetDirective { name, value, needs: Some(needs) } => {
                format!("set {} ({needs})", self.assignment(name, value)?)
            }
            Remedy::LowerMaxmemory(bytes) => format!("set {}", self.assignment(MAXMEMORY, &size::directive(*bytes))?),
            Remedy::RaiseLimit(amount) | Remedy::RaiseMemory(amount) => self.raise_memory(amount),
            Remedy::ChooseLimit { .. } | Remedy::EqualMemory => {
                word_for_fields(std::slice::from_ref(remedy), &resources)
            }
            Remedy::MendLimit { verb, explanation } => format!("first {verb} {resources}.limits.memory{explanation}"),
            Remedy::SetCpuRequest { request, low_limit: None } => {
                format!("set {resources}.requests.cpu to {request}{}", self.keep_preset(&["requests.cpu"]))
            }
            Remedy::SetCpuRequest { request, low_limit: Some(_) } => {
                let limit = if request.0 > 1000 { request.to_string() } else { "1".to_owned() };
                let kept = self.keep_preset(&["requests.cpu", "limits.cpu"]);
                format!("set {resources}.requests.cpu to {request} and {resources}.limits.cpu to {limit}{kept}")
            }
            Remedy::SetCpuLimit(cores) => {
                format!("set {resources}.limits.cpu to {cores}{}", self.keep_preset(&["limits.cpu"]))
            }
            Remedy::SetClaimSize { size, .. } => format!("set {} to {size} or more", self.key(self.keys.claim_size?)),
            Remedy::Text(_) => return None,
        })
    }

    /// Words the remedies of a finding on memory, or else points to the container's resources.
    pub(super) fn make_room(&self) -> Advice {
        self.word_remedies().unwrap_or_else(|| self.point_to(self.keys.resources))
    }

    /// Returns the values that give the server a claim. Two Pods of a Deployment must not overlap on it.
    pub(super) fn claim_values(&self) -> Option<String> {
        let claim = self.list_settings(self.keys.persistence?);
        match self.keys.strategy {
            Some(key) => Some(format!("{claim}, and {} to Recreate", self.key(key))),
            None => Some(claim),
        }
    }

    /// Sets save points, and a claim where the data directory has none. `appendonly yes` is a boolean in some values.
    pub(super) fn turn_on_snapshots(&self) -> Option<Advice> {
        if self.keys.fixed_directives.contains(&"save") {
            return Some(self.no_value());
        }
        let save = self.assignment("save", "900 1")?;
        let has_claim = self.container.storage.as_ref().is_some_and(|storage| storage.claimed().is_some());
        Some(match self.claim_values() {
            Some(claim) if !has_claim => self.advise(&format!("set {save}, and {claim}")),
            _ => self.advise(&format!("set {save}")),
        })
    }

    /// Sets the directive that the fix adds.
    pub(super) fn set_directive(&self) -> Option<Advice> {
        let Some(Edit::Directive { name, value, .. }) = self.fix.edits.first() else { return None };
        match self.assignment(name, value) {
            Some(assignment) => Some(self.advise(&format!("set {assignment}"))),
            None if self.keys.fixed_directives.contains(&name.as_str()) => Some(self.no_value()),
            None => self.lacks_directives(),
        }
    }

    /// Returns the value that the fix writes at a path with this ending.
    pub(super) fn edited(&self, ending: &str) -> Option<&'a Value> {
        self.fix.edits.iter().find_map(|edit| match edit {
            Edit::Set { at, value, .. } if at.as_str().ends_with(ending) => Some(value),
            _ => None,
        })
    }

    /// Returns the key and the value that set a directive, as the object of "set". A directive that is set already is
    /// changed in the key that it comes from.
    pub(super) fn assignment(&self, name: &str, value: &str) -> Option<String> {
        if self.keys.fixed_directives.contains(&name) {
            return None;
        }
        let config = self.container.config.as_ref()?;
        let is_owned = self.context.owned.contains(&self.container.name, name);
        let current = config.directive(name);
        let Some(current) = current.value().filter(|_| !is_owned) else {
            let keys = self.keys.directives.filter(|_| self.reads_charts_files())?;
            return Some(keys.assignment(self.prefix(), name, value) + &self.keep_lines(keys, name));
        };
        let keys = self.source_of(&current.origin)?;
        let is_default = self.keys.default_lines.iter().any(|line| line.split(' ').next() == Some(name));
        Some(match (keys, self.keys.later_lines) {
            (Directives::Named { others, .. }, _) if keys.key(name) != others => {
                format!("{} (or its line in {}) to {value}", self.key(&keys.key(name)), self.key(others))
            }
            _ if is_default => keys.assignment(self.prefix(), name, value) + &self.keep_lines(keys, name),
            (_, Some(later)) => {
                format!("{} (or its line in {})", keys.assignment(self.prefix(), name, value), self.key(later))
            }
            _ => keys.assignment(self.prefix(), name, value),
        })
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

/// Writes a value as YAML on one line.
pub(super) fn to_flow_yaml(value: &Value) -> String {
    match value {
        Value::Object(map) => {
            let fields: Vec<String> =
                map.iter().map(|(key, value)| format!("{key}: {}", to_flow_yaml(value))).collect();
            format!("{{{}}}", fields.join(", "))
        }
        Value::Array(items) => format!("[{}]", items.iter().map(to_flow_yaml).collect::<Vec<_>>().join(", ")),
        Value::String(text) if text.parse::<f64>().is_ok() || !text.chars().all(is_plain) => value.to_string(),
        _ => plain(value),
    }
}

fn is_plain(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | '.' | '/' | ' ')
}
