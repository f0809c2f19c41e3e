//! The findings that count more or less for an exit code than their severity and the webhook's action say.

use std::collections::{BTreeMap, BTreeSet};

use crate::engine::{Judged, is_in_unnamed_service};
use crate::policy::{Action, Policies, Policy};
use crate::workload::Workload;

/// Findings by their fingerprints. Two environments may share one.
#[derive(Default)]
pub(super) struct Weights {
    /// Those that fail no run, since nobody has named their rule or their ruleset.
    pub(super) advisory: BTreeSet<String>,
    /// The others.
    pub(super) counted: BTreeSet<String>,
    /// The actions that `--fail-on` counts in place of the webhook's.
    pub(super) actions: BTreeMap<String, Action>,
}

impl Weights {
    pub(super) fn add(&mut self, policies: &Policies, policy: &Policy, workload: &Workload, judged: &[Judged]) {
        let counts_policy = policy.names_current_ruleset() && policies.mode(policy).cap() == Action::Deny;
        for Judged { finding, action, .. } in judged {
            let fingerprint = finding.fingerprint();
            let is_proven = finding.needs.is_none() && !finding.is_assumed();
            let is_denied = policy.action_on(finding).0 == Action::Deny;
            if counts_policy && is_denied && is_proven && *action != Action::Mutate {
                self.actions.insert(fingerprint.clone(), Action::Deny);
            } else if !policy.names_current_ruleset() && is_in_unnamed_service(finding, workload) {
                // Before ruleset 0.3 the webhook was silent on these.
                self.actions.insert(fingerprint.clone(), Action::Audit);
            }
            // Earlier releases did not read this server, so its unknown facts are as new as its rules.
            let is_new = finding.needs.is_some() && workload.is_other_server() && !policy.names_current_ruleset();
            if is_new || policy.is_advisory(finding) {
                self.advisory.insert(fingerprint);
            } else {
                self.counted.insert(fingerprint);
            }
        }
    }
}
