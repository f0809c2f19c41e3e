//! Spells commands for a shell.

use std::fmt;

use super::{Adopt, AdoptAction, Command, FixTarget, Scope};
use crate::kubernetes::{Kind, ObjectRef, Quantity, quote_for_shell};

/// Adds a run's own options, so that its commands reach the same cluster. Each option follows a space.
#[derive(Debug, Clone, Default)]
pub(crate) struct Printer {
    /// The options that select the cluster, which kubectl accepts too.
    pub(crate) cluster: String,
    pub(crate) login: String,
    pub(crate) policies: String,
}

impl Printer {
    pub(crate) fn format(&self, command: &Command) -> String {
        let Self { cluster, login, policies } = self;
        match command {
            Command::Restart(workload) => self.format_kubectl("rollout restart", workload),
            Command::AwaitRollout(workload) => self.format_kubectl("rollout status", workload) + " --timeout=10m",
            Command::RollBack(workload, revision) => {
                format!("{} --to-revision {revision}", self.format_kubectl("rollout undo", workload))
            }
            Command::Patch(object, patch) => {
                format!(
                    "{} --type=merge -p {}",
                    self.format_kubectl("patch", object),
                    quote_for_shell(&patch.to_string())
                )
            }
            Command::DeletePod(pod) => self.format_for_pod("delete", pod),
            Command::AwaitReady(workload, pods) => {
                let ready = if workload.kind == "DaemonSet" { "numberReady" } else { "readyReplicas" };
                let wait = self.format_kubectl("wait", workload);
                format!("{wait} --for='jsonpath={{.status.{ready}}}={pods}' --timeout=10m")
            }
            Command::DescribePod(pod) => self.format_for_pod("describe", pod),
            Command::AwaitSync(pod) => {
                format!("# Wait until `INFO replication` on {} says master_link_status:up.", pod.name)
            }
            Command::AwaitSentinels => {
                "# Wait until `SENTINEL REPLICAS NAME` on each Sentinel lists the new Pods. Compare the \
                addresses, because deleted Pods stay on that list. `SENTINEL MASTERS` has the name."
                    .to_owned()
            }
            Command::PauseWrites(pod) => format!(
                "# On {}, run `CLIENT PAUSE 30000 WRITE` just before the next step. Writes to it then wait for 30 s, and so does \
                 its change of role. Before Redis 6.2, stop the writers instead.",
                pod.name
            ),
            Command::FailOver => {
                "# On one Sentinel, run `SENTINEL FAILOVER NAME`, and repeat both after NOGOODSLAVE.".to_owned()
            }
            Command::AuditLive(scope) => format!("plimsoll audit{scope} --live{login}{cluster}{policies}"),
            Command::Adopt(Adopt { scope, action, reads_secrets, memory, allows_eviction }) => {
                let secrets = if *reads_secrets { " --live-secrets" } else { "" };
                let memory = memory.map(|bytes| format!(" --memory {}", Quantity::of_bytes(bytes))).unwrap_or_default();
                let action = match action {
                    AdoptAction::Show => "",
                    AdoptAction::Record => " --apply",
                    AdoptAction::SetNow => " --apply --now",
                    AdoptAction::Undo => " --undo",
                };
                let consent = if *allows_eviction { " --allow-eviction" } else { "" };
                format!("plimsoll adopt{scope}{secrets}{login}{cluster}{policies}{memory}{action}{consent}")
            }
            Command::Fix(target, limit) => format_fix(target, *limit),
        }
    }

    /// Returns one line, on which a command runs only if those before it have passed.
    pub(crate) fn format_in_order(&self, commands: &[Command]) -> String {
        commands.iter().map(|command| self.format(command)).collect::<Vec<_>>().join(" && ")
    }

    fn format_for_pod(&self, verb: &str, pod: &ObjectRef) -> String {
        format!("kubectl {verb} pod {}{}{}", quote_for_shell(&pod.name), Scope::namespace(&pod.namespace), self.cluster)
    }

    pub(crate) fn format_kubectl(&self, verb: &str, object: &ObjectRef) -> String {
        format!("kubectl {verb}{}{}", Scope::of(object), self.cluster)
    }
}

/// Formats the command for a message that knows nothing of its reader's options.
pub(crate) fn format_adopt_in_message(scope: Scope, action: AdoptAction) -> String {
    let command = Command::Adopt(Adopt { reads_secrets: true, ..Adopt::new(scope, action) });
    format!("`{}`", Printer::default().format(&command))
}

fn format_fix(target: &FixTarget, limit: u64) -> String {
    let mut words = vec!["plimsoll fix .".to_owned()];
    words.extend(target.workloads.iter().map(|name| format!("--workload {}", quote_for_shell(name))));
    words.push(format!("--memory {}", Quantity::of_bytes(limit)));
    if let Some((name, namespace)) = &target.release {
        words.push(format!("--release-name {} -n {}", quote_for_shell(name), quote_for_shell(namespace)));
    }
    words.extend(target.profile.iter().map(|profile| format!("--profile {profile}")));
    words.extend(target.allows_download.then(|| "--allow-download".to_owned()));
    if !target.labels.is_empty() {
        let labels: Vec<&str> = target.labels.iter().map(String::as_str).collect();
        words.push(format!("-l {}", quote_for_shell(&labels.join(","))));
    }
    words.join(" ")
}

impl Scope {
    pub(crate) fn of(object: &ObjectRef) -> Self {
        // A custom resource is named with its API group, since another kind may have the same name.
        let kind = match Kind::of(object).filter(|kind| kind.is_defined_by_crd()) {
            Some(kind) => format!("{}.{}", kind.plural, kind.group()),
            None => kubectl_short_kind(object),
        };
        Self { target: Some(format!("{kind}/{}", object.name)), ..Self::namespace(&object.namespace) }
    }

    pub(crate) fn namespace(namespace: &str) -> Self {
        Self { namespace: Some(namespace.to_owned()), ..Self::default() }
    }

    /// Returns the narrowest scope that has all `objects`.
    pub(crate) fn covering(objects: &[&ObjectRef]) -> Self {
        match objects.first() {
            Some(first) if objects.iter().all(|object| object == first) => Self::of(first),
            Some(first) if objects.iter().all(|object| object.namespace == first.namespace) => {
                Self::namespace(&first.namespace)
            }
            _ => Self::default(),
        }
    }
}

/// Writes each argument after a space.
impl fmt::Display for Scope {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(target) = &self.target {
            write!(out, " {}", quote_for_shell(target))?;
        }
        match self.namespace.as_deref() {
            None => write!(out, " -A")?,
            Some("") => {}
            Some(namespace) => write!(out, " -n {}", quote_for_shell(namespace))?,
        }
        if self.selector.is_empty() { Ok(()) } else { write!(out, " -l {}", quote_for_shell(&self.selector)) }
    }
}

/// Returns the kind of an object as users type it for kubectl, such as `sts`.
pub(crate) fn kubectl_short_kind(object: &ObjectRef) -> String {
    match Kind::of(object) {
        Some(kind) if kind.group() == "apps" && !kind.short.is_empty() => kind.short.to_owned(),
        _ => object.kind.to_lowercase(),
    }
}
