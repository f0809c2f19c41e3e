//! The text output of reports, one submodule for each kind. This file prints the models for `inspect`, with source
//! locations that editors and terminals can open.

mod advice;
mod audit;
mod cases;
mod changes;
mod combined;
mod difference;
mod examples;
mod excerpts;
mod findings;
mod impact;
mod marks;
mod namespace_modes;
mod object_diff;
mod overview;
mod policy_check;
mod repairs;
mod rollouts;
mod rule_page;
mod rules;
mod short;
mod storage;
mod trial;
mod wrapping;
mod yaml_lines;

use std::fmt::Display;
use std::io;

pub(crate) use self::audit::MAX_WORKLOADS_IN_FULL;
pub(crate) use self::findings::ReportText;
pub use self::rule_page::{notice_page, page};
pub(crate) use self::short::ShortText;

use crate::kubernetes::{Place, Quantity, to_printable_line};
use crate::report::Model;
use crate::report::checked::format_workload_title;
use crate::report::format::ToText;
use crate::report::page::{BOLD, DIM, Page, wrap_with_indent};
use crate::report::snapshot::SnapshotView;
use crate::workload::{
    Config, Container, Delivery, Fact, GoverningService, Memory, Persistence, Probe, Role, Setting, Storage, Strategy,
    Wrong,
};
use crate::yaml::Location;

impl ToText for [Model] {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        page.write_models(self)
    }
}

impl Page<'_> {
    fn write_models(&mut self, models: &[Model]) -> io::Result<()> {
        if models.is_empty() {
            writeln!(self.out, "No Redis workload.")?;
        }
        for model in models {
            self.write_object_title(
                &format_workload_title(&model.workload.object, model.component.as_deref()),
                model.spot.as_ref(),
            )?;
            self.write_workload_model(model)?;
            writeln!(self.out)?;
        }
        Ok(())
    }

    /// Writes the heading of an object: its name, and its source location if it has one.
    fn write_object_title(&mut self, object: &dyn Display, spot: Option<&Location>) -> io::Result<()> {
        let spot = spot.map_or(String::new(), |spot| format!("  {DIM}{}{DIM:#}", to_printable_line(&spot.to_string())));
        writeln!(self.out, "{BOLD}{}{BOLD:#}{spot}", to_printable_line(&object.to_string()))
    }
}

/// Formats a place as its object and JSON pointer, for an object that has no source file.
fn format_place(place: &Place) -> String {
    let line = place.line.map_or(String::new(), |line| format!(" line {line}"));
    to_printable_line(format!("{} {}{line}", place.object, place.at).trim_end())
}

/// The methods that print the model of one workload for `inspect`.
impl Page<'_> {
    fn write_workload_model(&mut self, model: &Model) -> io::Result<()> {
        let workload = &model.workload;
        self.write_key_value_line(1, "flavour", workload.flavour.name())?;
        let replicas = workload
            .replicas
            .value()
            .map_or(String::new(), |replicas| format!(", {}", format_replica_count(*replicas)));
        self.write_key_value_line(1, "topology", &format!("{}{replicas}", workload.topology.name()))?;
        if let Some(sentinels) = &workload.sentinels {
            let quorum = model.format_fact(&sentinels.quorum, |quorum| format!("quorum {quorum}"), "no quorum");
            let count = sentinels.count.map_or("unknown".to_owned(), |count| count.to_string());
            self.write_key_value_line(1, "sentinels", &format!("{count}; {quorum}"))?;
        }
        if let Some(watcher) = &workload.watched_by {
            self.write_key_value_line(1, "sentinels", &format!("those of {watcher}"))?;
        }
        if let Some(strategy) = workload.strategy {
            self.write_key_value_line(1, "strategy", self::describe_strategy(strategy))?;
        }
        if let Some(governing) = &workload.governing {
            self.write_key_value_line(1, "service", &describe_service(governing))?;
        }
        if let Some(purpose) = &model.purpose {
            self.write_key_value_line(1, "purpose", &purpose.to_string())?;
        }
        if let Some(endpoint) = &model.endpoint {
            self.write_key_value_line(1, "connect", &endpoint.to_string())?;
        }
        if let Some(tool) = workload.gitops {
            self.write_key_value_line(1, "tracked by", tool)?;
        }
        if let Some(operator) = &workload.operator {
            self.write_key_value_line(1, "made by", &format!("an operator, from a {operator}"))?;
        }
        for container in &workload.containers {
            self.write_container_model(model, container)?;
        }
        if !workload.unknown.is_empty() {
            self.write_section_heading("unknown", "", "")?;
            for unknown in &workload.unknown {
                self.write_key_value_line(2, unknown.fact.field(), &unknown.needs.format_reason_for_unknown_fact())?;
            }
        }
        let assumptions = workload.list_field_name_and_assumption_pairs();
        if !assumptions.is_empty() {
            self.write_section_heading("assumed", "", "")?;
            for (fact, assumption) in assumptions {
                self.write_key_value_line(2, fact, assumption.clause_for_messages())?;
            }
        }
        Ok(())
    }

    fn write_section_heading(&mut self, label: &str, name: &str, details: &str) -> io::Result<()> {
        let name = if name.is_empty() { String::new() } else { format!(" {BOLD}{}{BOLD:#}", to_printable_line(name)) };
        writeln!(self.out, "  {label}{name}{DIM}{}{DIM:#}", to_printable_line(details))
    }

    fn write_key_value_line(&mut self, depth: usize, key: &str, value: &str) -> io::Result<()> {
        let start = format!("{}{key:<14}", "  ".repeat(depth));
        let value = to_printable_line(value);
        let Some(width) = self.width else { return writeln!(self.out, "{start}  {value}") };
        let text = wrap_with_indent(&value, width, &" ".repeat(start.len() + 2));
        writeln!(self.out, "{start}  {}", text.trim_start())
    }

    fn write_container_model(&mut self, model: &Model, container: &Container) -> io::Result<()> {
        self.write_section_heading(
            "container",
            &container.name,
            &format!("  {}, {}", container.role.name(), container.image),
        )?;
        let is_redis =
            matches!(container.role_with_dragonfly_as_server(), Role::Server | Role::Sentinel | Role::Unknown);
        if !is_redis {
            return Ok(());
        }
        self.write_key_value_line(2, "memory", &describe_memory(&container.memory))?;
        if let Some(from) = &container.memory.defaults_from {
            self.write_key_value_line(
                2,
                "given",
                &format!("{}, from {}", describe_limit_range_defaults(&container.memory), model.format_origin(from)),
            )?;
        }
        if let Some(config) = &container.config
            && container.role == Role::Server
        {
            self.write_redis_config(model, config, container.storage.as_ref())?;
            if let Some(snapshot) = SnapshotView::for_server(&model.workload, container) {
                self.write_key_value_line(2, "snapshot", &snapshot.to_string())?;
            }
            if !model.workload.is_attributed_to_operator_resource() {
                self.write_key_value_line(2, "delivery", &describe_maxmemory_delivery(container))?;
            }
        }
        let probes = [
            ("liveness", &container.probes.liveness),
            ("readiness", &container.probes.readiness),
            ("startup", &container.probes.startup),
        ];
        for (name, declared) in probes {
            self.write_key_value_line(2, name, &declared.as_ref().map_or_else(|| "none".to_owned(), describe_probe))?;
        }
        Ok(())
    }

    fn write_redis_config(&mut self, model: &Model, config: &Config, data_storage: Option<&Storage>) -> io::Result<()> {
        self.write_key_value_line(
            2,
            "maxmemory",
            &model.format_fact(&config.maxmemory, |bytes| format_maxmemory(config, *bytes), "unset"),
        )?;
        self.write_key_value_line(
            2,
            "policy",
            &model.format_fact(&config.maxmemory_policy, Clone::clone, "unset, so noeviction"),
        )?;
        let persistence = match &config.persistence {
            Fact::Set(persistence) => persistence.name().to_owned(),
            Fact::Unset => Persistence::None.name().to_owned(),
            Fact::Unknown(needs) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
        };
        self.write_key_value_line(2, "persistence", &persistence)?;
        if let Some(data_storage) = data_storage {
            self.write_key_value_line(2, "storage", &storage::describe_storage(data_storage))?;
        }
        for problem in &config.problems {
            let certainty = if problem.certain { "refused" } else { "maybe refused" };
            let at =
                model.origins.get(&problem.place).map_or_else(|| format_place(&problem.place), ToString::to_string);
            self.write_key_value_line(2, "problem", &format!("{certainty}: {}, at {at}", problem.message))?;
        }
        Ok(())
    }
}

fn format_maxmemory(config: &Config, bytes: u64) -> String {
    if bytes == 0 {
        return "0, which means no limit".to_owned();
    }
    config.find_user_spelling_of_maxmemory(bytes).map_or_else(|| format_bytes(bytes), str::to_owned)
}

impl Model {
    /// Formats a fact as its value and origin, as `unset_text`, or as the reason why it is unknown.
    fn format_fact<T>(&self, fact: &Fact<Setting<T>>, format_value: impl Fn(&T) -> String, unset_text: &str) -> String {
        match fact {
            Fact::Set(setting) => {
                format!("{}, from {}", format_value(&setting.value), self.format_origin(&setting.origin))
            }
            Fact::Unset => unset_text.to_owned(),
            Fact::Unknown(needs) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
        }
    }

    fn format_origin(&self, origin: &Place) -> String {
        let spot = self.origins.get(origin).map_or(String::new(), |spot| format!(" ({spot})"));
        format!("{}{spot}", format_place(origin))
    }
}

fn format_replica_count(replicas: u64) -> String {
    if replicas == 1 { "1 replica".to_owned() } else { format!("{replicas} replicas") }
}

fn describe_service(governing: &GoverningService) -> String {
    if governing.name.is_empty() {
        return "none named".to_owned();
    }
    let state = match &governing.service {
        Fact::Set(service) if service.headless => "headless".to_owned(),
        Fact::Set(_) => "not headless".to_owned(),
        Fact::Unset => "not found".to_owned(),
        Fact::Unknown(needs) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
    };
    format!("{}, {state}", governing.name)
}

fn describe_strategy(strategy: Strategy) -> &'static str {
    match strategy {
        Strategy::Recreate => "Recreate: old Pods stop before new ones start",
        Strategy::Rolling { surges: true } => "RollingUpdate: new Pods start before old ones stop",
        Strategy::Rolling { surges: false } => "RollingUpdate: new Pods start while old ones terminate",
    }
}

fn describe_memory(memory: &Memory) -> String {
    let limit = memory.limit.as_ref().map(|amount| amount.text.as_str());
    let request = memory.request.as_ref().map(|amount| amount.text.as_str());
    let own = match (request, limit) {
        _ if !memory.malformed.is_empty() => describe_malformed_memory_resources(memory),
        (Some(request), Some(limit)) => format!("request {request}, limit {limit}"),
        (None, Some(limit)) => format!("limit {limit}, which is the request too"),
        (Some(request), None) => format!("request {request}, no limit"),
        (None, None) => "neither request nor limit".to_owned(),
    };
    match &memory.pod_limit {
        Some(pod) => format!("{own}; the limit of the Pod is {}", pod.amount.text),
        None => own,
    }
}

/// Describes the memory request and limit as they are written, for the case that either is not a valid quantity.
fn describe_malformed_memory_resources(memory: &Memory) -> String {
    let wrong = memory.malformed.iter().map(|wrong| {
        let name = if wrong.is_limit { "limit" } else { "request" };
        let why = if wrong.wrong == Wrong::Open { "is a placeholder" } else { "is not an amount of memory" };
        format!("{name} {}, which {why}", wrong.text)
    });
    let request = memory.request.iter().map(|amount| format!("request {}", amount.text));
    let limit = memory.limit.iter().map(|amount| format!("limit {}", amount.text));
    request.chain(limit).chain(wrong).collect::<Vec<_>>().join("; ")
}

/// Describes the default memory request and limit that a LimitRange supplies.
fn describe_limit_range_defaults(memory: &Memory) -> String {
    let amount = |bytes: u64| Quantity::of_bytes(bytes).to_string();
    let limit = memory.default_limit.map(|bytes| format!("limit {}", amount(bytes)));
    let request = memory.default_request.map(|bytes| format!("request {}", amount(bytes)));
    request.into_iter().chain(limit).collect::<Vec<_>>().join(", ")
}

fn describe_maxmemory_delivery(server: &Container) -> String {
    match &*server.delivery_of("maxmemory") {
        Delivery::Script => "maxmemory would be appended to the server's command in the inline script".to_owned(),
        Delivery::Args => "maxmemory would be appended to args".to_owned(),
        Delivery::Env(name) => format!("maxmemory would be added to the variable {name}"),
        Delivery::Overlay(overlay) => {
            format!(
                "maxmemory would be appended to {}/{}, over ConfigMap {}",
                overlay.mount_path, overlay.key, overlay.config_map
            )
        }
        Delivery::Display(why) => format!("by hand: {why}"),
        Delivery::Unknown(needs) => format!("unknown: {}", needs.format_reason_for_unknown_fact()),
    }
}

fn describe_probe(probe: &Probe) -> String {
    let kinds = ["exec", "httpGet", "tcpSocket", "grpc"];
    let kind = kinds.iter().find(|kind| probe.declared.get(**kind).is_some()).unwrap_or(&"empty");
    let inner = match (&probe.inner, probe.script_unknown) {
        (Some(inner), _) => format!(" ({} s in its command)", inner.seconds),
        (None, true) => " (its command may have its own)".to_owned(),
        (None, false) => String::new(),
    };
    format!(
        "{kind} after {} s, every {} s, timeout {} s{inner}, {}",
        probe.initial_delay_seconds,
        probe.period_seconds,
        probe.timeout_seconds,
        if probe.failure_threshold == 1 { "1 try".to_owned() } else { format!("{} tries", probe.failure_threshold) },
    )
}

/// Formats bytes in redis.conf's unit `mb` if that is exact, and otherwise as `N bytes`.
fn format_bytes(bytes: u64) -> String {
    match bytes {
        bytes if bytes >= 1 << 20 && bytes % (1 << 20) == 0 => format!("{}mb", bytes >> 20),
        bytes => format!("{bytes} bytes"),
    }
}
