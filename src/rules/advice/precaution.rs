//! Precautions: the steps that a user must take before applying a suggestion to a server that is already running. The
//! tests in `tests/it/node/rehearsals` run each precaution on a real node.

use crate::kubernetes::{ObjectRef, quote_for_shell};
use crate::rules::advice::step::AdviceStep;

/// A step that the user must take before applying the edits of a suggestion to a running server.
#[derive(Debug, Clone, PartialEq)]
pub(crate) enum Precaution {
    /// Deletes an object, because the edits change one of its immutable fields.
    Delete(ObjectRef, Cascade),
    /// Removes the `rollingUpdate` field that the API server defaulted on a Deployment. A server-side apply of `type:
    /// Recreate` keeps that field, so the API server would refuse the apply.
    DropRollingUpdate(ObjectRef),
    /// Turns on the append-only file in the running server. A server that is first given `appendonly yes` at a restart
    /// ignores its snapshot.
    TurnOnAof,
    AllowVolumeExpansion,
    /// Empties a job queue, because its jobs are not copied to a new PersistentVolumeClaim.
    DrainQueue,
    /// Copies the keys to a spare server, because they are lost with the old Pod. `docs/moving-data.md` has the
    /// commands.
    CopyKeysToSpareServer,
    /// Warns that the keys will be lost. They can't be kept in a spare server, because Sentinels would make that server
    /// a replica of the empty master.
    AcceptKeyLoss,
    /// Warns that a Redis Cluster will lose its keys, and that its nodes will also forget each other.
    AcceptClusterLoss,
    /// Checks that the data fits the new maxmemory, because a server that uses more memory refuses writes.
    CheckUsedMemory,
}

/// The effect that deleting a workload has on its Pods.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cascade {
    /// The Pods are deleted too. This is needed to add a claim: a StatefulSet can't give a claim to a Pod that it
    /// adopts, and then stops replacing Pods.
    Delete,
    Orphan,
    /// The Pods keep running, and keep their DNS names under the old governing Service.
    OrphanWithOldDnsNames,
}

impl Precaution {
    /// The option of `kubectl patch` that gives a Deployment the strategy `Recreate`.
    const RECREATE_PATCH: &str = r#" -p '{"spec":{"strategy":{"type":"Recreate","rollingUpdate":null}}}'"#;

    /// Returns the precaution of deleting a bare Pod, whose containers can't be updated; `None` for other workloads.
    pub(crate) fn delete_if_bare_pod(workload: &ObjectRef) -> Option<Self> {
        (workload.kind == "Pod").then(|| Self::Delete(workload.clone(), Cascade::Delete))
    }

    /// Returns the precaution without which the API server would refuse the edit of `step`; `None` if none is needed.
    pub(in crate::rules) fn required_before_step(step: &AdviceStep, workload: &ObjectRef) -> Option<Self> {
        let replace = Self::delete_if_bare_pod(workload);
        let recreate = |cascade| (workload.kind == "StatefulSet").then(|| Self::Delete(workload.clone(), cascade));
        match step {
            AdviceStep::Recreate if workload.kind == "Deployment" => Some(Self::DropRollingUpdate(workload.clone())),
            AdviceStep::Claim(_) => recreate(Cascade::Delete).or(replace),
            AdviceStep::ClaimSize { request, .. } if request.object != *workload => Some(Self::AllowVolumeExpansion),
            AdviceStep::ClaimSize { request, .. } if request.at.as_str().starts_with("/spec/volumeClaimTemplates") => {
                recreate(Cascade::Orphan)
            }
            AdviceStep::Field { object: Some(other), at, .. } if at.as_str() == "/spec/clusterIP" => {
                Some(Self::Delete(other.clone(), Cascade::Delete))
            }
            AdviceStep::Field { at, .. } if at.as_str() == "/spec/serviceName" => {
                recreate(Cascade::OrphanWithOldDnsNames)
            }
            AdviceStep::Field { at, .. } if at.as_str() == "/spec/podManagementPolicy" => recreate(Cascade::Orphan),
            AdviceStep::Field { object: Some(_), .. }
            | AdviceStep::Purpose(_)
            | AdviceStep::DisruptionBudget
            | AdviceStep::HeadlessService(_) => None,
            _ => replace,
        }
    }

    /// Replaces the namespace and name in the precaution's kubectl command with `NAMESPACE` and `NAME`, because a
    /// guessed name may belong to another server.
    pub(in crate::rules) fn replace_object_names_with_placeholders(&mut self) {
        if let Self::Delete(object, _) | Self::DropRollingUpdate(object) = self {
            *object = name_for_deletion(object, true);
        }
    }

    /// Formats the precaution as an instruction. The brief form is for webhook warnings, which are too short for a
    /// whole command.
    pub(crate) fn format_instruction(&self, is_brief: bool) -> String {
        let instruction = match self {
            Self::Delete(object, cascade) => return format_delete_instruction(object, *cascade, is_brief),
            Self::DropRollingUpdate(_) if is_brief => "drop rollingUpdate by a patch",
            Self::DropRollingUpdate(deployment) => {
                return format_kubectl_instruction("patch deployment", deployment, Self::RECREATE_PATCH);
            }
            Self::TurnOnAof if is_brief => "run `CONFIG SET appendonly yes` and wait for the rewrite",
            Self::TurnOnAof => {
                "run `CONFIG SET appendonly yes` on each server and wait for the rewrite, with no restart before the edit"
            }
            Self::AllowVolumeExpansion => "set allowVolumeExpansion in the claim's StorageClass",
            Self::CopyKeysToSpareServer if is_brief => "copy its keys to a spare server",
            Self::CopyKeysToSpareServer => "park its keys in a spare server (docs/moving-data.md)",
            Self::AcceptKeyLoss | Self::AcceptClusterLoss if is_brief => "accept the loss of its keys",
            Self::AcceptKeyLoss => "make sure that its keys may be lost",
            Self::AcceptClusterLoss => {
                "make sure that its keys may be lost (you will have to create the Cluster again)"
            }
            Self::CheckUsedMemory => "check that its used_memory is below the new maxmemory",
            Self::DrainQueue if is_brief => "drain the queue",
            Self::DrainQueue => "drain the queue (keep its producers stopped until the new Pods run)",
        };
        instruction.to_owned()
    }
}

/// Returns the object with placeholders for what no file says. Without a namespace, kubectl would take its context's.
pub(in crate::rules) fn name_for_deletion(object: &ObjectRef, is_name_guessed: bool) -> ObjectRef {
    let namespace = if is_name_guessed || object.namespace.is_empty() { "NAMESPACE" } else { &object.namespace };
    ObjectRef::new(&object.api_version, &object.kind, namespace, if is_name_guessed { "NAME" } else { &object.name })
}

fn format_delete_instruction(object: &ObjectRef, cascade: Cascade, is_brief: bool) -> String {
    let object = &name_for_deletion(object, false);
    let run = |options| format_kubectl_instruction(&format!("delete {}", object.kind.to_lowercase()), object, options);
    match (object.kind.as_str(), cascade) {
        ("Service", _) if is_brief => run(""),
        ("Service", _) => format!("{}, which breaks its connections", run("")),
        (_, Cascade::Delete) if is_brief => "delete it, which stops the server".to_owned(),
        (_, Cascade::Orphan | Cascade::OrphanWithOldDnsNames) if is_brief => {
            "delete it with --cascade=orphan".to_owned()
        }
        ("Pod", _) => format!("{}, which stops the server and loses the keys that are on no claim", run("")),
        (_, Cascade::Delete) => format!("{}, which stops its Pods", run(" --cascade=foreground")),
        (_, Cascade::Orphan) => run(" --cascade=orphan"),
        (_, Cascade::OrphanWithOldDnsNames) => {
            format!("{} (each Pod trades its DNS name for a new one when it is replaced)", run(" --cascade=orphan"))
        }
    }
}

fn format_kubectl_instruction(verb: &str, object: &ObjectRef, options: &str) -> String {
    let name = quote_for_shell(&object.name);
    let kubectl = match object.namespace.as_str() {
        "" => "kubectl".to_owned(),
        namespace => format!("kubectl -n {}", quote_for_shell(namespace)),
    };
    // Without `--`, kubectl would parse an object name such as `--all` as an option.
    if object.name.starts_with('-') {
        return format!("run `{kubectl} {verb}{options} -- {name}`");
    }
    format!("run `{kubectl} {verb} {name}{options}`")
}

#[cfg(test)]
mod tests {
    use super::{Cascade, Precaution};
    use crate::kubernetes::ObjectRef;

    const REHEARSALS: &str = include_str!("../../../tests/it/node/rehearsals/precautions.rs");

    /// Returns the phrase that the precaution's test in `tests/it/node/rehearsals` must expect in the advice. A new
    /// precaution needs such a test, a match arm here, and an entry in `each_precaution_is_rehearsed`.
    fn expected_phrase(precaution: &Precaution) -> &'static str {
        match precaution {
            Precaution::Delete(object, Cascade::Delete) => match object.kind.as_str() {
                "Service" => "delete service",
                "Pod" => "which stops the server",
                _ => "which stops its Pods",
            },
            Precaution::Delete(_, Cascade::Orphan) => "--cascade=orphan",
            Precaution::Delete(_, Cascade::OrphanWithOldDnsNames) => "trades its DNS name",
            Precaution::DropRollingUpdate(_) => "patch deployment",
            Precaution::TurnOnAof => "CONFIG SET appendonly yes",
            Precaution::AllowVolumeExpansion => "allowVolumeExpansion",
            Precaution::DrainQueue => "drain the queue",
            Precaution::CopyKeysToSpareServer => "spare server",
            Precaution::AcceptKeyLoss => "its keys may be lost",
            Precaution::AcceptClusterLoss => "create the Cluster again",
            Precaution::CheckUsedMemory => "used_memory",
        }
    }

    #[test]
    fn each_precaution_is_rehearsed() {
        let object = |kind| ObjectRef::new("v1", kind, "shop", "cart");
        for precaution in [
            Precaution::Delete(object("Service"), Cascade::Delete),
            Precaution::Delete(object("Pod"), Cascade::Delete),
            Precaution::Delete(object("StatefulSet"), Cascade::Delete),
            Precaution::Delete(object("StatefulSet"), Cascade::Orphan),
            Precaution::Delete(object("StatefulSet"), Cascade::OrphanWithOldDnsNames),
            Precaution::DropRollingUpdate(object("Deployment")),
            Precaution::TurnOnAof,
            Precaution::AllowVolumeExpansion,
            Precaution::DrainQueue,
            Precaution::CopyKeysToSpareServer,
            Precaution::AcceptKeyLoss,
            Precaution::AcceptClusterLoss,
            Precaution::CheckUsedMemory,
        ] {
            let phrase = expected_phrase(&precaution);
            assert!(precaution.format_instruction(false).contains(phrase), "{precaution:?} does not say `{phrase}`");
            let mut expectations = REHEARSALS.lines().filter(|line| line.trim_start().starts_with("says:"));
            assert!(expectations.any(|line| line.contains(phrase)), "no rehearsal expects `{phrase}`");
        }
    }
}
