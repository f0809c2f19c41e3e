//! The first recovery step for an outage. Plimsoll prints the step, and never runs it.

use serde_json::Value;

use crate::kubernetes::ObjectRef;

/// A recovery step for an outage: the advice, the commands to run, and the data that may be lost.
#[derive(Debug, Clone)]
pub(crate) struct Cure {
    /// A description of the data that the step loses or puts at risk.
    pub(crate) loss: Option<String>,
    pub(crate) advice: String,
    /// The commands to run, in order; empty if the user has to decide.
    pub(crate) actions: Vec<Action>,
    /// The commands that later revert the step, if its change is only meant to be temporary.
    pub(crate) undo: Vec<Action>,
}

/// One command of a recovery step.
#[derive(Debug, Clone)]
pub(crate) enum Action {
    Send {
        to: Target,
        words: Vec<String>,
    },
    /// Sends a command whose last argument is the password of another server.
    SendPassword {
        to: Target,
        words: Vec<String>,
        of: Box<Target>,
    },
    /// Saves a master's data to a new file on its volume, or else on the user's machine.
    KeepCopy {
        of: Target,
    },
    /// Waits as long as the server's `INFO` contains `line`.
    WaitWhile {
        on: Target,
        line: &'static str,
    },
    /// Forces a failover. A Sentinel refuses that for up to ten seconds, until it has a replica's fresh `INFO`.
    FailOver {
        sentinel: Target,
        name: String,
    },
    /// Gives each unassigned slot of a Cluster to a master.
    AssignSlots {
        node: Target,
    },
    /// Reassigns a lost master's slots to the new node that replaced it, and makes `peers` forget the old node ID.
    ReturnSlots {
        node: Target,
        peers: Vec<Target>,
    },
    Kubectl {
        verb: &'static str,
        object: ObjectRef,
        arguments: Vec<String>,
    },
    /// Runs a script in an ephemeral container that has these `fields`, because `kubectl exec` needs a running
    /// container.
    Debug {
        pod: ObjectRef,
        image: String,
        fields: Value,
        script: String,
        /// The Cluster node whose `CLUSTER NODES` output is passed to the script as its argument.
        peer: Option<Box<Target>>,
    },
}

/// The connection details with which a user can send commands to a server.
#[derive(Debug, Clone, Default)]
pub(crate) struct Target {
    /// The host that the user named; empty if the server is reached with `kubectl exec` in its Pod.
    pub(crate) host: String,
    pub(crate) port: u16,
    pub(crate) console: Option<Console>,
    pub(crate) needs_password: bool,
    pub(crate) has_expired_certificate: bool,
}

/// The command-line client, such as `redis-cli`, in a server's own container.
#[derive(Debug, Clone)]
pub(crate) struct Console {
    pub(crate) pod: ObjectRef,
    pub(crate) container: String,
    pub(crate) program: String,
    /// The client's command-line options for TLS and for the ACL user.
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

impl Cure {
    pub(crate) fn new(advice: impl Into<String>, actions: Vec<Action>) -> Self {
        Self { loss: None, advice: advice.into(), actions, undo: Vec::new() }
    }

    pub(crate) fn without_command(advice: impl Into<String>) -> Self {
        Self::new(advice, Vec::new())
    }

    /// Returns true if the step changes a field that the user's next deployment would overwrite.
    pub(crate) fn changes_manifest(&self) -> bool {
        self.actions.iter().any(|action| {
            let Action::Kubectl { verb, object, .. } = action else { return false };
            ["patch", "edit", "rollout undo", "set resources"].contains(verb) && object.kind != "PersistentVolumeClaim"
        })
    }

    pub(crate) fn losing(self, loss: impl Into<String>) -> Self {
        Self { loss: Some(loss.into()), ..self }
    }
}

impl Action {
    pub(crate) fn send(to: &Target, command: &[&str]) -> Self {
        Self::Send { to: to.clone(), words: to_strings(command) }
    }

    pub(crate) fn kubectl(verb: &'static str, object: &ObjectRef, arguments: &[&str]) -> Self {
        Self::Kubectl { verb, object: object.clone(), arguments: to_strings(arguments) }
    }
}

impl Console {
    /// Returns the name of a tool's binary in an image, such as `valkey-cli` for `cli` in a Valkey image.
    pub(crate) fn name_tool(image: &str, tool_suffix: &str) -> String {
        let name = image.rsplit('/').next().unwrap_or_default();
        let product = ["valkey", "keydb"].into_iter().find(|product| name.contains(product));
        format!("{}-{tool_suffix}", product.unwrap_or("redis"))
    }
}

pub(super) fn to_strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|text| (*text).to_owned()).collect()
}
