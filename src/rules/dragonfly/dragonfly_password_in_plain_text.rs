//! A Dragonfly password that is written in plain text in a manifest or a ConfigMap.

use crate::kubernetes::Place;
use crate::redis::is_password_placeholder;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::Severity;
use crate::rules::finding::remark::NEW_PASSWORD_RISK;
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{DragonflyServer, Scene};
use crate::workload::Fact;

rule! {
    /// Dragonfly's password is written in plain text
    ///
    /// ## What it checks
    /// The rule reports a `requirepass` or `masterauth` that is written out in arguments, a flag file or a variable. Placeholders
    /// pass. The finding names the place, never the password.
    ///
    /// ## Why it matters
    /// Everybody who may view the namespace can read workloads and ConfigMaps, and both end up in Git.
    ///
    /// ## Fails
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// args: [--requirepass=written-out]
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// name: dragonfly
    /// image: ghcr.io/dragonflydb/dragonfly:v1.40.1
    /// env: [{name: DFLY_requirepass, valueFrom: {secretKeyRef: {name: cache, key: password}}}]
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: the Secret has to exist first, and a password that was readable should be replaced.
    ///
    /// ## Sources
    /// Kubernetes, "Good practices for Kubernetes Secrets".
    pub(crate) struct DragonflyPasswordInPlainText = RuleInfo {
        id: "dragonfly-password-in-plain-text",
        group: "dragonfly",
        severity: Severity::High,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
    }
}

const PASSWORD_SETTINGS: [&str; 3] = ["requirepass", "masterauth", "PASSWORD"];

impl SceneRule for DragonflyPasswordInPlainText {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        for server in scene.list_dragonfly_servers() {
            let Some(at) = find_plain_text_password(&server) else { continue };
            let name = &server.container.name;
            let message = ViolationMessage::with_container_as_subject(
                name,
                "gets a password in plain text: everybody who may view the namespace can read it",
            );
            let fix =
                server.build_manual_fix(&format!("remove it, choose a new one, and {}", server.keys.password_advice));
            findings.push(
                Self::finding(scene.workload(), name, at, message).with_fix(fix).with_risk_of_advice(NEW_PASSWORD_RISK),
            );
        }
    }
}

fn find_plain_text_password(server: &DragonflyServer) -> Option<Place> {
    for (name, value, at) in server.flags.list_command_line_and_flagfile_flags() {
        if PASSWORD_SETTINGS.contains(&name) && value.is_some_and(is_literal_password) {
            return Some(at.clone());
        }
    }
    PASSWORD_SETTINGS.iter().find_map(|name| match server.flags.get_env_value_for_flag(name) {
        Fact::Set(variable) if is_literal_password(&variable.value) => Some(variable.origin),
        Fact::Set(_) | Fact::Unset | Fact::Unknown(_) => None,
    })
}

fn is_literal_password(value: &str) -> bool {
    !value.is_empty() && !value.starts_with('$') && !is_password_placeholder(value.as_bytes())
}
