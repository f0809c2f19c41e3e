//! The first recovery step for an outage. Plimsoll prints the step, and never runs it.

use serde_json::Value;

use crate::command::Command;
use crate::kubernetes::ObjectRef;

/// A recovery step for an outage: the advice, the commands to run, and the data that may be lost.
#[derive(Debug, Clone)]
pub(crate) struct RecoveryStep {
    /// A description of the data that the recovery step loses or puts at risk; `None` if it risks none.
    pub(crate) data_loss: Option<String>,
    pub(crate) advice: String,
    /// The commands that carry out the recovery step, in order; empty if the step is only advice for the user.
    pub(crate) actions: Vec<RecoveryCommand>,
    /// The commands that later revert the step, if its change is only meant to be temporary.
    pub(crate) undo: Vec<RecoveryCommand>,
    /// Another way out, which drops keys.
    pub(crate) for_cache: Option<Box<Self>>,
}

/// One command of a recovery step.
#[derive(Debug, Clone)]
pub(crate) enum RecoveryCommand {
    Run(Command),
    Send {
        to: ServerEndpoint,
        words: Vec<String>,
    },
    /// Sends a Redis command whose last argument is the password of another server, such as `SENTINEL SET … auth-pass`.
    SendPassword {
        to: ServerEndpoint,
        words: Vec<String>,
        of: Box<ServerEndpoint>,
    },
    /// Saves a master's data to a new file on its volume, or else on the user's machine.
    KeepCopy {
        of: ServerEndpoint,
    },
    /// Polls a server's `INFO`, and waits for as long as it contains a given line, such as `loading:1`.
    WaitWhile {
        on: ServerEndpoint,
        line: &'static str,
    },
    /// Forces a failover. A Sentinel refuses that for up to ten seconds, until it has a replica's fresh `INFO`.
    FailOver {
        sentinel: ServerEndpoint,
        name: String,
    },
    /// Gives each unassigned slot of a Cluster to a master.
    AssignSlots {
        node: ServerEndpoint,
    },
    /// Reassigns a lost master's slots to the new node that replaced it, and makes `peers` forget the old node ID.
    ReturnSlots {
        node: ServerEndpoint,
        peers: Vec<ServerEndpoint>,
    },
    Kubectl {
        verb: &'static str,
        object: ObjectRef,
        arguments: Vec<String>,
    },
    /// Runs a script in an ephemeral container, with `kubectl debug`, because `kubectl exec` needs a running container.
    /// `fields` is added to the ephemeral container's spec.
    Debug {
        pod: ObjectRef,
        image: String,
        fields: Value,
        script: String,
        /// The Cluster node whose `CLUSTER NODES` output is passed to the repair script; `None` if the script takes no
        /// argument.
        peer: Option<Box<ServerEndpoint>>,
    },
}

/// The connection details with which a user can send commands to a server.
#[derive(Debug, Clone, Default)]
pub(crate) struct ServerEndpoint {
    /// The server's host as the user gave it; empty if the server is reached with `kubectl exec` in its Pod.
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) console: Option<ContainerCli>,
    pub(crate) needs_password: bool,
    pub(crate) has_expired_certificate: bool,
}

/// The command-line client, such as `redis-cli`, in a server's own container.
#[derive(Debug, Clone)]
pub(crate) struct ContainerCli {
    pub(crate) pod: ObjectRef,
    pub(crate) container: String,
    pub(crate) program: String,
    /// The options for TLS and for the ACL user that `redis-cli`, or its equivalent, needs for this server.
    pub(crate) options: Vec<String>,
    pub(crate) password: Option<PasswordSource>,
    /// The server's data directory, if that is known.
    pub(crate) directory: Option<String>,
}

/// The environment variable or file that holds a password inside a container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PasswordSource {
    Variable(String),
    File(String),
}

impl RecoveryStep {
    pub(crate) fn new(advice: impl Into<String>, actions: Vec<RecoveryCommand>) -> Self {
        Self { data_loss: None, advice: advice.into(), actions, undo: Vec::new(), for_cache: None }
    }

    pub(crate) fn without_command(advice: impl Into<String>) -> Self {
        Self::new(advice, Vec::new())
    }

    /// Returns true if the step rolls the workload out with the same image, configuration and volumes.
    pub(crate) fn rolls_out(&self) -> bool {
        self.actions.iter().any(|action| matches!(action, RecoveryCommand::Kubectl { verb: "set resources", .. }))
    }

    /// Returns true if the step changes a Kubernetes object in a way that the user's next deployment would overwrite.
    pub(crate) fn makes_change_that_next_deploy_overwrites(&self) -> bool {
        self.actions.iter().any(|action| {
            let RecoveryCommand::Kubectl { verb, object, .. } = action else {
                return matches!(action, RecoveryCommand::Run(Command::RollBack(..)));
            };
            ["patch", "edit", "set resources"].contains(verb) && object.kind != "PersistentVolumeClaim"
        })
    }

    pub(crate) fn with_data_loss_warning(self, loss: impl Into<String>) -> Self {
        Self { data_loss: Some(loss.into()), ..self }
    }
}

impl RecoveryCommand {
    pub(crate) fn redis_command(to: &ServerEndpoint, command: &[&str]) -> Self {
        Self::Send { to: to.clone(), words: to_strings(command) }
    }

    pub(crate) fn kubectl_command(verb: &'static str, object: &ObjectRef, arguments: &[&str]) -> Self {
        Self::Kubectl { verb, object: object.clone(), arguments: to_strings(arguments) }
    }
}

impl ContainerCli {
    /// Returns the name of a tool's binary in an image, such as `valkey-cli` for `cli` in a Valkey image.
    pub(crate) fn tool_binary_name(image: &str, tool_suffix: &str) -> String {
        let name = image.rsplit('/').next().unwrap_or_default();
        let product = ["valkey", "keydb"].into_iter().find(|product| name.contains(product));
        format!("{}-{tool_suffix}", product.unwrap_or("redis"))
    }
}

pub(super) fn to_strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}
