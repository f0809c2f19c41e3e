//! A fix in the words of the Helm chart that made the workload. Each rule says what to set; the keys come from the table
//! of charts.

use serde_json::Value;

use super::context::Context;
use super::finding::{Edit, Finding, Fix};
use crate::kubernetes::Place;
use crate::workload::{ChartRelease, Container, Directives, Role, Section, Workload};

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
    pub(super) workload: &'a Workload,
    pub(super) finding: &'a Finding,
    pub(super) fix: &'a Fix,
    pub(super) release: ChartRelease,
    /// The container of the finding; the server if the finding names none.
    pub(super) container: &'a Container,
    /// The keys of that container.
    pub(super) keys: &'static Section,
}

impl<'a> ChartFix<'a> {
    /// Returns `None` for a finding without a fix, and for a container that the user has added to the chart's.
    pub(crate) fn new(
        context: &'a Context<'a>,
        workload: &'a Workload,
        release: ChartRelease,
        finding: &'a Finding,
    ) -> Option<Self> {
        let name = finding.subject.split('/').next()?;
        let named = workload.redis_containers().find(|container| container.name == name);
        let container = named.or_else(|| workload.servers().next())?;
        if workload.containers.iter().find(|first| first.role == container.role)?.name != container.name {
            return None;
        }
        let keys = release.section(container.role == Role::Sentinel)?;
        Some(Self { context, workload, finding, fix: finding.fix.as_ref()?, release, container, keys })
    }

    /// Names the chart after the text: as a subchart its keys are below that name.
    pub(super) fn advise(&self, text: &str) -> Advice {
        Advice::Set(format!("{text} (Helm values of {})", self.release.chart.name))
    }

    /// Keeps the description, and adds the key that it is about.
    pub(super) fn point_to(&self, key: &str) -> Advice {
        Advice::Note(format!("see {key} (Helm values of {})", self.release.chart.name))
    }

    pub(super) fn no_value(&self) -> Advice {
        Advice::Note(format!("chart {} has no value for it", self.release.chart.name))
    }

    /// Says that the chart takes no directives, if that is so.
    pub(super) fn lacks_directives(&self) -> Option<Advice> {
        self.keys.directives.is_none().then(|| self.no_value())
    }

    pub(super) fn limit_key(&self) -> String {
        format!("{}.limits.memory", self.keys.resources)
    }

    /// Names both request and limit: Bitnami's charts drop their preset limit once `resources` holds anything.
    pub(super) fn set_memory(&self, amount: &str) -> Advice {
        self.advise(&format!("set {}.requests.memory and {} to {amount}", self.keys.resources, self.limit_key()))
    }

    /// Sets save points, and a claim where the data directory has none. `appendonly yes` is a boolean in some values.
    pub(super) fn turn_on_snapshots(&self) -> Option<Advice> {
        let save = self.assignment("save", "900 1")?;
        let has_claim = self.container.storage.as_ref().is_some_and(|storage| storage.claimed().is_some());
        Some(match self.keys.persistence.filter(|_| !has_claim) {
            Some(claim) => self.advise(&format!("set {save}, and {claim}")),
            None => self.advise(&format!("set {save}")),
        })
    }

    /// Sets the directive that the fix adds.
    pub(super) fn set_directive(&self) -> Option<Advice> {
        let Some(Edit::Directive { name, value, .. }) = self.fix.edits.first() else { return None };
        match self.assignment(name, value) {
            Some(assignment) => Some(self.advise(&format!("set {assignment}"))),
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
        let config = self.container.config.as_ref()?;
        let is_owned = self.context.owned.contains(&self.container.name, name);
        let current = config.directive(name);
        let Some(current) = current.value().filter(|_| !is_owned) else {
            let keys = self.keys.directives.filter(|_| self.reads_charts_files())?;
            return Some(keys.assignment(name, value));
        };
        Some(match self.source_of(&current.origin)? {
            keys @ Directives::Named { others, .. } => {
                format!("{} (or its line in {others}) to {value}", keys.key(name))
            }
            keys => keys.assignment(name, value),
        })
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
