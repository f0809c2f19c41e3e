//! Prints the check that the user must make before a new memory limit or maxmemory: its value, the command that
//! measures the data, and what to do if the data don't fit.

use std::io;

use crate::kubernetes::{Quantity, quote_for_shell, to_printable_line};
use crate::manifests::ManifestWorkload;
use crate::report::Page;
use crate::rules::maxmemory::size;
use crate::rules::{Context, Derivation, Door, ExecPassword, Lifecycle, Scene, find_evicting_maxmemory_policy};
use crate::workload::{Container, Topology};

/// An upper bound that an edit puts on the data size of a server. Amounts are in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum MemoryCeiling {
    /// A newly added memory limit, for a server without maxmemory.
    Limit(u64),
    /// A newly added memory limit, for a server that loads its data. Loading ignores maxmemory.
    Load(u64),
    /// A new or lower maxmemory, without a newly added memory limit.
    Maxmemory { bytes: u64, limit: Option<u64> },
    /// A new or lower maxmemory, together with a newly added memory limit.
    Both { maxmemory: u64, limit: u64 },
    /// The server stops evicting at this maxmemory.
    EndOfEviction(u64),
}

/// A new bound on a server's data, with the command that measures the memory use of the running server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct MemoryUsageCheck {
    ceiling: MemoryCeiling,
    /// The arguments of `kubectl` after the namespace; `None` if they would depend on a guess, such as how to log in
    /// over TLS.
    arguments: Option<String>,
    is_name_guessed: bool,
    is_cluster: bool,
}

pub(super) fn read_nonzero_maxmemory_bytes(server: &Container) -> Option<u64> {
    Some(server.config.as_ref()?.maxmemory.value()?.value).filter(|bytes| *bytes > 0)
}

impl MemoryCeiling {
    /// Returns the bound that an edit puts on a server's data. If `may_evict`, a lower maxmemory does not count,
    /// because the server can evict keys to fit. `may_load` is false if the server starts empty.
    pub(super) fn find_new_or_lowered(
        old: &Container,
        new: &Container,
        may_evict: bool,
        may_load: bool,
    ) -> Option<Self> {
        let limit = new.memory.limit_bytes();
        let first_limit = if old.memory.limit_bytes().is_none() { limit } else { None };
        let policy = new.config.as_ref().and_then(|config| config.maxmemory_policy.value());
        let stops_evicting =
            find_evicting_maxmemory_policy(old).is_some() && policy.is_some_and(|policy| policy.value == "noeviction");
        // Without a maxmemory, even a cache is killed at its limit.
        let Some(bytes) = read_nonzero_maxmemory_bytes(new) else { return first_limit.map(Self::Limit) };
        let is_lower = read_nonzero_maxmemory_bytes(old).is_none_or(|before| before > bytes);
        if !is_lower && stops_evicting {
            return Some(Self::EndOfEviction(bytes));
        }
        if !is_lower || may_evict {
            return if may_load { first_limit.map(Self::Load) } else { None };
        }
        Some(match first_limit {
            Some(limit) => Self::Both { maxmemory: bytes, limit },
            None => Self::Maxmemory { bytes, limit },
        })
    }

    fn format_for_message(self) -> String {
        match self {
            Self::Limit(bytes) | Self::Load(bytes) => format!("the new limit {}", Quantity::of_bytes(bytes)),
            Self::Maxmemory { bytes, .. } | Self::Both { maxmemory: bytes, .. } => {
                format!("the new maxmemory {}", size::format_redis_size(bytes))
            }
            Self::EndOfEviction(bytes) => format!("its maxmemory {}", size::format_redis_size(bytes)),
        }
    }

    /// Returns the limit that the data need as a multiple of `used_memory`, in tenths: `limit / maxmemory`, rounded up.
    fn find_limit_ratio(self) -> Option<u128> {
        match self {
            Self::Both { maxmemory: bytes, limit } | Self::Maxmemory { bytes, limit: Some(limit) } => {
                Some((u128::from(limit) * 10).div_ceil(u128::from(bytes.max(1))))
            }
            _ => None,
        }
    }
}

/// Describes a size for `--memory` that is large enough under each of `checks`.
pub(super) fn describe_larger_size<'a>(checks: impl IntoIterator<Item = &'a MemoryUsageCheck>) -> String {
    match checks.into_iter().filter_map(|check| check.ceiling.find_limit_ratio()).max() {
        Some(tenths) => format!("more than {}.{} times used_memory", tenths / 10, tenths % 10),
        None => "a larger size".to_owned(),
    }
}

impl MemoryUsageCheck {
    /// Creates the check. `workload` and `server` must be the deployed versions, before the edit.
    pub(super) fn new(ceiling: MemoryCeiling, workload: &ManifestWorkload, server: &Container) -> Self {
        let is_cluster = workload.workload.topology == Topology::Cluster;
        let is_name_guessed = workload.is_name_guessed();
        let arguments = format_exec_arguments(workload, server, is_name_guessed);
        Self { ceiling, arguments, is_name_guessed, is_cluster }
    }

    /// Returns the check as a step, in the imperative.
    pub(super) fn describe_step(&self) -> String {
        let metric = if self.is_cluster { "used_memory of each node" } else { "used_memory" };
        let source = if self.arguments.is_some() { "" } else { " in `INFO memory`" };
        format!("check that {metric}{source} is below {}", self.ceiling.format_for_message())
    }

    fn format_command(&self, namespace: &str) -> Option<String> {
        let option = match namespace {
            _ if self.is_name_guessed => " -n NAMESPACE".to_owned(),
            "" => String::new(),
            _ => format!(" -n {}", quote_for_shell(namespace)),
        };
        Some(format!("kubectl{option} {}", self.arguments.as_ref()?))
    }

    /// Writes the command without wrapping it, so that it can be pasted into a shell.
    pub(super) fn write_command(&self, page: &mut Page<'_>, namespace: &str) -> io::Result<()> {
        let Some(command) = self.format_command(namespace) else { return Ok(()) };
        writeln!(page.out, "    measure with `{}`", to_printable_line(&command))
    }

    pub(super) fn write_for_written_edit(&self, page: &mut Page<'_>, namespace: &str) -> io::Result<()> {
        let (step, size) = (self.describe_step(), describe_larger_size([self]));
        let advice = format!("if it is larger, undo the edit and pass --workload and --memory with {size}");
        page.write_wrapped(&format!("before you apply this, {step}; {advice}"), 2)?;
        self.write_command(page, namespace)
    }
}

fn format_exec_arguments(workload: &ManifestWorkload, server: &Container, is_name_guessed: bool) -> Option<String> {
    let object = &workload.workload.object;
    let is_one_server = workload.workload.topology != Topology::Cluster;
    let has_pods = ["StatefulSet", "Deployment", "DaemonSet", "ReplicaSet", "Pod"].contains(&object.kind.as_str());
    if !has_pods {
        return None;
    }
    let context = Context::new(Door::Files, Lifecycle::MayHoldData, Derivation::default());
    let scene = Scene::new(&context, &workload.workload, workload.object(), workload.inventory());
    let (client, password) = scene.find_exec_client(server)?;
    let (flags, query) = match password {
        ExecPassword::NotNeeded => ("", format!("{client} info memory")),
        ExecPassword::Expression(password) => {
            ("", format!("sh -c 'REDISCLI_AUTH=\"{password}\" {client} info memory'"))
        }
        ExecPassword::Typed => (" -it", format!("{client} --askpass info memory")),
    };
    let name = if is_name_guessed { "NAME" } else { &object.name };
    let target = if is_one_server { format!("{}/{name}", object.kind.to_lowercase()) } else { "POD".to_owned() };
    Some(format!("exec{flags} {} -c {} -- {query}", quote_for_shell(&target), quote_for_shell(&server.name)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manifests::ManifestSet;

    const MIB: u64 = 1 << 20;

    fn read_pod(fields: &str) -> ManifestSet {
        let text = format!(
            "{{apiVersion: v1, kind: Pod, metadata: {{name: a, namespace: shop}}, \
             spec: {{containers: [{{name: redis, image: 'redis:8.2.9', {fields}}}]}}}}"
        );
        ManifestSet::from_text("a.yaml", &text, None)
    }

    fn find_ceiling(old: (&str, &str), new: (&str, &str), may_evict: bool) -> Option<MemoryCeiling> {
        let [old, new] = [old, new].map(|(args, limits)| {
            let set = read_pod(&format!("args: [{args}], resources: {{limits: {{{limits}}}}}"));
            set.redis_workloads()[0].workload.servers().next().unwrap().clone()
        });
        MemoryCeiling::find_new_or_lowered(&old, &new, may_evict, true)
    }

    #[test]
    fn requires_a_check_for_a_new_or_lower_maxmemory_unless_the_server_evicts() {
        let [none, low, high] = ["", "--maxmemory, 100mb", "--maxmemory, 200mb"].map(|args| (args, "memory: 1Gi"));
        for old in [none, high] {
            assert_eq!(
                find_ceiling(old, low, false),
                Some(MemoryCeiling::Maxmemory { bytes: 100 * MIB, limit: Some(1024 * MIB) })
            );
            assert_eq!(find_ceiling(old, low, true), None);
        }
        assert_eq!(
            [find_ceiling(low, high, false), find_ceiling(low, low, false), find_ceiling(none, none, false)],
            [None; 3]
        );
    }

    #[test]
    fn requires_a_check_when_eviction_is_turned_off() {
        let evicting = ("--maxmemory, 100mb, --maxmemory-policy, volatile-ttl", "");
        let keeping = ("--maxmemory, 100mb, --maxmemory-policy, noeviction", "");
        assert_eq!(find_ceiling(evicting, keeping, false), Some(MemoryCeiling::EndOfEviction(100 * MIB)));
        assert_eq!(
            find_ceiling(("--maxmemory-policy, volatile-ttl", ""), ("--maxmemory-policy, noeviction", ""), false),
            None
        );
    }

    #[test]
    fn requires_a_check_for_a_first_limit_even_of_a_cache_or_beside_a_maxmemory() {
        assert_eq!(find_ceiling(("", ""), ("", "memory: 1Gi"), true), Some(MemoryCeiling::Limit(1024 * MIB)));
        let bounded = ("--maxmemory, 100mb", "memory: 1Gi");
        for (old, may_evict) in [("", true), ("--maxmemory, 100mb", false)] {
            assert_eq!(find_ceiling((old, ""), bounded, may_evict), Some(MemoryCeiling::Load(1024 * MIB)));
        }
    }

    #[test]
    fn rounds_the_limit_ratio_up() {
        assert_eq!(MemoryCeiling::Both { maxmemory: 481 * MIB, limit: 1024 * MIB }.find_limit_ratio(), Some(22));
    }

    #[test]
    fn command_uses_the_port_and_logs_in_without_showing_the_password() {
        let start = "kubectl -n shop exec";
        for (fields, end) in [
            ("args: [--port, '7000']", Some(" pod/a -c redis -- redis-cli -p 7000 info memory")),
            ("args: [--requirepass, hunter2]", Some(" -it pod/a -c redis -- redis-cli --askpass info memory")),
            (
                "args: [--requirepass, $(PASS)], env: [{name: PASS, value: hunter2}]",
                Some(" pod/a -c redis -- sh -c 'REDISCLI_AUTH=\"$PASS\" redis-cli info memory'"),
            ),
            ("args: [--port, '0', --tls-port, '6379']", None),
        ] {
            let set = read_pod(fields);
            let workloads = set.redis_workloads();
            let server = workloads[0].workload.servers().next().unwrap();
            let command =
                MemoryUsageCheck::new(MemoryCeiling::Limit(MIB), &workloads[0], server).format_command("shop");
            assert_eq!(command, end.map(|end| format!("{start}{end}")));
        }
    }
}
