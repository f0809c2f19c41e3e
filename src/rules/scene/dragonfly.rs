//! Reads the settings that a Dragonfly server starts with (maxmemory, threads, ports and password), and the names of
//! the fields in which the user changes them.
//!
//! The facts are from dragonflydb/dragonfly f8eca6d, `src/server/dfly_main.cc`, and from that file's history.

use super::answers::Tristate;
use super::lists::Scene;
use crate::kubernetes::{Kind, Lookup, Place, Quantity, Search, Seen, string_in_map, text_at};
use crate::operators::format_field_path;
use crate::rules::advice::remedy::AdviceOption;
use crate::rules::advice::step::AdviceStep;
use crate::rules::finding::fix::Fix;
use crate::workload::{Container, DragonflyFlags, Fact, split_repository_and_tag};

/// The first Dragonfly release in which `--proactor_threads` takes precedence over the CPU limit.
const THREADS_FLAG_WINS_SINCE: (u16, u16) = (1, 38);
/// The first Dragonfly release whose memcached port ignores the password.
const MEMCACHED_IGNORES_PASSWORD_SINCE: (u16, u16) = (1, 31);
/// The newest Dragonfly release whose source code these checks were compared with.
const NEWEST_KNOWN_RELEASE: (u16, u16) = (1, 40);

/// One container that runs Dragonfly.
pub(crate) struct DragonflyServer<'a> {
    pub(crate) container: &'a Container,
    pub(crate) flags: DragonflyFlags,
    pub(crate) keys: DragonflySettingNames,
}

/// The field names that advice uses for a Dragonfly's settings: fields of a custom resource, Helm values, or fields of
/// the container.
pub(crate) struct DragonflySettingNames {
    pub(crate) args: String,
    pub(crate) resources: String,
    /// The path prefix of `livenessProbe` and the other probe fields, such as `probes.` in the Helm chart.
    pub(crate) probes_prefix: &'static str,
    /// The advice on how to give the server a password, as an imperative phrase.
    pub(crate) password_advice: &'static str,
    /// The advice on how to make the server's port reachable only inside the cluster, as an imperative phrase.
    pub(crate) internal_only_advice: &'static str,
    pub(crate) are_helm_values: bool,
}

/// The maxmemory that a Dragonfly server runs with.
pub(crate) struct EffectiveMaxmemory {
    pub(crate) bytes: u64,
    /// The place of the `--maxmemory` flag; `None` if the server derives maxmemory from its memory limit.
    pub(crate) flag: Option<Place>,
}

/// The number of threads of a Dragonfly server. The variant is the setting that determines the number.
pub(crate) enum DragonflyThreadCount {
    Flag(u64, Place),
    /// `--proactor_threads` sets the count, unless a LimitRange that could not be read adds a default CPU limit.
    FlagUnlessDefault(u64, Place),
    CpuLimit(u64),
    /// The CPU limit sets the count, and overrides `--proactor_threads`.
    CpuLimitOverFlag(u64),
    /// The server runs one thread for each core of the node.
    Node,
    Unknown,
}

impl<'a> Scene<'a> {
    pub(crate) fn list_dragonfly_servers(&self) -> Vec<DragonflyServer<'a>> {
        let mut servers = Vec::new();
        for container in self.workload().list_dragonfly_containers_if_no_redis() {
            let Some(flags) = DragonflyFlags::read_from_workload_object(self.object(), &container.at, self.inventory())
            else {
                continue;
            };
            servers.push(DragonflyServer { container, flags, keys: self.dragonfly_setting_names(container) });
        }
        servers
    }

    /// Counts a Dragonfly server's threads. If the flag and the CPU limit disagree and the release is unknown, returns
    /// the lower number.
    pub(crate) fn count_dragonfly_threads(&self, server: &DragonflyServer) -> DragonflyThreadCount {
        let flag = match server.flags.get_effective_value("proactor_threads") {
            Fact::Unset => None,
            Fact::Set(flag) => match flag.value.parse::<u64>() {
                Ok(0) => None,
                Ok(count) => Some((count, flag.origin)),
                Err(_) => return DragonflyThreadCount::Unknown,
            },
            Fact::Unknown(_) => return DragonflyThreadCount::Unknown,
        };
        let release = server.major_minor_version();
        if let Some((count, at)) = &flag
            && release >= Some(THREADS_FLAG_WINS_SINCE)
        {
            return DragonflyThreadCount::Flag(*count, at.clone());
        }
        let Some(cpu) = self.effective_cpu_resources(server.container) else { return DragonflyThreadCount::Unknown };
        let ranges = Lookup::All(&Kind::LIMIT_RANGE, self.workload().object.namespace.clone());
        let may_get_default = matches!(self.inventory().look(&ranges), Seen::Unknown(_));
        match (flag, cpu.limit.map(|limit| limit.0.div_ceil(1000))) {
            (Some((count, at)), None) if may_get_default => DragonflyThreadCount::FlagUnlessDefault(count, at),
            (None, None) if may_get_default => DragonflyThreadCount::Unknown,
            (None, None) => DragonflyThreadCount::Node,
            (None, Some(cores)) => DragonflyThreadCount::CpuLimit(cores),
            (Some((count, at)), Some(cores)) if release.is_none() && count <= cores => {
                DragonflyThreadCount::Flag(count, at)
            }
            (Some(_), Some(cores)) if release.is_none() => DragonflyThreadCount::CpuLimit(cores),
            (Some(_), Some(cores)) => DragonflyThreadCount::CpuLimitOverFlag(cores),
            (Some((count, at)), None) => DragonflyThreadCount::Flag(count, at),
        }
    }

    /// Returns the name of a Service for which the kubelet gives the Pods variables such as `DFLY_SERVICE_HOST`.
    pub(crate) fn find_service_injecting_dfly_variables(&self) -> Option<&str> {
        let links = self.workload().template.join("spec/enableServiceLinks").find(self.object());
        if links.and_then(serde_json::Value::as_bool) == Some(false) {
            return None;
        }
        let operator_services =
            self.component.into_iter().flat_map(|component| component.generated_objects_of_kind(&Kind::SERVICE));
        let search = Search::named_after("dfly");
        let listed = self.search_services(&search);
        let mut names = Vec::new();
        for service in operator_services.chain(self.governing_service()).chain(listed) {
            if text_at(service, "/spec/clusterIP") != "None" && text_at(service, "/spec/type") != "ExternalName" {
                names.push(text_at(service, "/metadata/name"));
            }
        }
        // Manifest files don't contain the Services that the operator creates for other `Dragonfly` resources.
        for other in self.search_redis_candidates(&search) {
            if text_at(other, "/kind") == "Dragonfly" {
                names.push(
                    string_in_map(other, "/spec/serviceSpec", "name").unwrap_or(text_at(other, "/metadata/name")),
                );
            }
        }
        names.into_iter().find(|name| *name == "dfly" || name.starts_with("dfly-"))
    }

    fn dragonfly_setting_names(&self, container: &Container) -> DragonflySettingNames {
        let plain = DragonflySettingNames {
            args: "args".to_owned(),
            resources: "resources".to_owned(),
            probes_prefix: "",
            password_advice: "set the variable DFLY_requirepass from a Secret",
            internal_only_advice: "keep the port inside (a ClusterIP Service)",
            are_helm_values: false,
        };
        let chart = string_in_map(self.object(), "/metadata/labels", "helm.sh/chart").unwrap_or_default();
        let field = self.component.and_then(|component| component.find_resource_field_copied_to(&container.at));
        if let Some(field) = field.as_ref().map(format_field_path) {
            DragonflySettingNames { args: format!("{field}.args"), resources: format!("{field}.resources"), ..plain }
        } else if self.custom_resource_kind().is_some() {
            DragonflySettingNames {
                args: "spec.args".to_owned(),
                resources: "spec.resources".to_owned(),
                password_advice: "name a Secret and its key in spec.authentication.passwordFromSecret",
                internal_only_advice: "set spec.serviceSpec.type to ClusterIP",
                ..plain
            }
        } else if chart.starts_with("dragonfly-v") {
            DragonflySettingNames {
                args: "extraArgs".to_owned(),
                probes_prefix: "probes.",
                password_advice: "set passwordFromSecret.enable to true, and passwordFromSecret.existingSecret to a Secret's name and key",
                internal_only_advice: "set service.type to ClusterIP and hostNetwork to false",
                are_helm_values: true,
                ..plain
            }
        } else {
            plain
        }
    }
}

impl DragonflyServer<'_> {
    /// The minimum maxmemory that Dragonfly requires for each thread, in bytes.
    pub(crate) const THREAD_BYTES: u64 = 256 << 20;

    /// Returns the memory limit from which Dragonfly would derive `maxmemory`. Dragonfly uses 80% of the limit.
    pub(crate) fn memory_limit_for_maxmemory(maxmemory: u64) -> u64 {
        maxmemory.saturating_add(maxmemory.div_ceil(4))
    }

    /// Returns the major and minor version from an image tag such as `v1.38.1`.
    pub(crate) fn major_minor_version(&self) -> Option<(u16, u16)> {
        let mut numbers = split_repository_and_tag(&self.container.image).1?.strip_prefix('v')?.split('.');
        Some((numbers.next()?.parse().ok()?, numbers.next()?.parse().ok()?))
    }

    /// Returns true if the image tag is a version, and the version is not newer than `NEWEST_KNOWN_RELEASE`.
    pub(crate) fn is_known_release(&self) -> bool {
        self.major_minor_version().is_some_and(|release| release <= NEWEST_KNOWN_RELEASE)
    }

    /// Returns the port on which the server offers the memcached protocol to other Pods. This port has the same bind
    /// address as the main port.
    pub(crate) fn memcached_port(&self) -> Option<u16> {
        self.port_reachable_by_other_pods("")?;
        self.flags.get_effective_value("memcached_port").value()?.value.parse().ok().filter(|port| *port > 0)
    }

    /// Returns the memcached port if any client can use it. The memcached protocol has no login, so only client
    /// certificates protect the port.
    pub(crate) fn unauthenticated_memcached_port(&self) -> Option<u16> {
        let lacks_authority =
            ["tls_ca_cert_file", "tls_ca_cert_dir"].iter().all(|name| self.has_nonempty_flag(name) == Tristate::No);
        let ignores_password =
            self.major_minor_version().is_none_or(|release| release >= MEMCACHED_IGNORES_PASSWORD_SINCE);
        if self.accepts_unauthenticated_clients()
            || (ignores_password && (lacks_authority || self.is_flag_enabled("tls") == Tristate::No))
        {
            return self.memcached_port();
        }
        None
    }

    /// Returns the server's effective maxmemory; `None` if it is unknown or depends on the node's free memory.
    pub(crate) fn effective_maxmemory(&self) -> Option<EffectiveMaxmemory> {
        match self.flags.get_effective_value("maxmemory") {
            Fact::Unknown(_) => return None,
            Fact::Set(flag) => match parse_size_in_bytes(&flag.value)? {
                0 => {}
                bytes => return Some(EffectiveMaxmemory { bytes, flag: Some(flag.origin) }),
            },
            Fact::Unset => {}
        }
        let limit = self.container.memory.most_bytes().filter(|limit| *limit > 0)?;
        Some(EffectiveMaxmemory { bytes: limit - limit.div_ceil(5), flag: None })
    }

    /// Returns the place of a `--maxmemory` flag whose value the server can't parse.
    pub(crate) fn find_unparsable_maxmemory(&self) -> Option<Place> {
        let Fact::Set(flag) = self.flags.get_effective_value("maxmemory") else { return None };
        let unit = flag.value.trim_start_matches(|letter: char| letter.is_ascii_digit() || "+. ".contains(letter));
        let has_unit =
            unit.is_empty() || unit.starts_with(|letter: char| "bkmgtpe".contains(letter.to_ascii_lowercase()));
        (unit.len() == flag.value.len() || !has_unit).then_some(flag.origin)
    }

    /// Returns `Yes` if the flag is set to a value that is not empty.
    pub(crate) fn has_nonempty_flag(&self, flag_name: &str) -> Tristate {
        match self.flags.get_effective_value(flag_name) {
            Fact::Set(flag) if !flag.value.is_empty() => Tristate::Yes,
            Fact::Set(_) | Fact::Unset => Tristate::No,
            Fact::Unknown(_) => Tristate::Unknown,
        }
    }

    pub(crate) fn is_flag_enabled(&self, flag_name: &str) -> Tristate {
        match self.flags.get_effective_value(flag_name) {
            Fact::Set(flag) if flag.value.starts_with(['t', 'T', 'y', 'Y', '1']) => Tristate::Yes,
            Fact::Set(_) | Fact::Unset => Tristate::No,
            Fact::Unknown(_) => Tristate::Unknown,
        }
    }

    /// Returns true if the server certainly has no password, from `requirepass` or from the variable of old releases.
    pub(crate) fn lacks_requirepass(&self) -> bool {
        self.has_nonempty_flag("requirepass") == Tristate::No
            && self.flags.get_env_value_for_flag("PASSWORD").is_unset()
    }

    /// Returns true if the main port certainly accepts clients without authentication. TLS rules this out, because
    /// Dragonfly starts with TLS only if clients have to authenticate.
    pub(crate) fn accepts_unauthenticated_clients(&self) -> bool {
        self.lacks_requirepass()
            && self.has_nonempty_flag("aclfile") == Tristate::No
            && self.is_flag_enabled("tls") == Tristate::No
    }

    /// Returns the port that the server offers to other Pods. `flag_prefix` is `admin_` for the admin port, and empty
    /// for the main port.
    pub(crate) fn port_reachable_by_other_pods(&self, flag_prefix: &str) -> Option<u16> {
        match self.flags.get_effective_value(&format!("{flag_prefix}bind")) {
            Fact::Set(bind)
                if bind.value.starts_with("127.") || ["::1", "localhost"].contains(&bind.value.as_str()) =>
            {
                return None;
            }
            Fact::Set(_) | Fact::Unset | Fact::Unknown(_) => {}
        }
        match self.flags.get_effective_value(&format!("{flag_prefix}port")) {
            Fact::Set(port) => port.value.parse().ok().filter(|port| *port > 0),
            Fact::Unset | Fact::Unknown(_) => flag_prefix.is_empty().then_some(6379),
        }
    }

    /// Returns the suggestion step that sets the Dragonfly flag `name` to `value`.
    pub(crate) fn step_to_set_flag(&self, name: &'static str, value: &impl ToString) -> AdviceStep {
        AdviceStep::Flag { list: self.keys.args.clone(), name, value: value.to_string() }
    }

    /// Combines suggestions into advice that the user applies manually. The text names the Helm chart if there is one.
    pub(crate) fn build_manual_advice(&self, suggestions: Vec<AdviceOption>) -> Fix {
        let advice = Fix::manual_from_options(suggestions);
        Fix { options: advice.options, ..self.build_manual_fix(&advice.description) }
    }

    /// Returns a manual fix with the text `advice`. The text names the Helm chart if the settings are Helm values.
    pub(crate) fn build_manual_fix(&self, advice: &str) -> Fix {
        let chart = if self.keys.are_helm_values { " (Helm values of dragonfly)" } else { "" };
        Fix::display(&format!("{advice}{chart}"))
    }
}

/// Parses a size such as `1.5gb` or `512Mi`. Every unit is a power of 1024.
fn parse_size_in_bytes(text: &str) -> Option<u64> {
    let (number, unit) = text.split_at(text.find(|letter: char| letter.is_ascii_alphabetic()).unwrap_or(text.len()));
    let suffix = match unit.chars().next().map(|letter| letter.to_ascii_uppercase()) {
        None | Some('B') => String::new(),
        Some(letter @ ('K' | 'M' | 'G' | 'T' | 'P')) => format!("{letter}i"),
        Some(_) => return None,
    };
    Quantity::parse(&format!("{number}{suffix}")).ok()?.bytes()
}
