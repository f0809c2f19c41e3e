//! The findings that count more or less for an exit code than their severity and the webhook's action say.

use std::collections::{BTreeMap, BTreeSet};

use crate::engine::{Judged, is_in_unnamed_service};
use crate::policy::{Action, Policies, Policy};
use crate::rules::{Ruleset, ruleset};
use crate::workload::Workload;

/// Findings by their fingerprints. Two environments may share one.
#[derive(Default)]
pub(super) struct Weights {
    /// Those that fail no run, since nobody has named their rule or their ruleset.
    pub(super) advisory: BTreeMap<String, Ruleset>,
    /// The others.
    pub(super) counted: BTreeSet<String>,
    /// The actions that `--fail-on` counts in place of the webhook's.
    pub(super) actions: BTreeMap<String, Action>,
}

impl Weights {
    pub(super) fn add(&mut self, policies: &Policies, policy: &Policy, workload: &Workload, judged: &[Judged]) {
        let counts_policy =
            ruleset::counts_denials_in_files(policy.ruleset) && policies.mode(policy).cap() == Action::Deny;
        for Judged { finding, action, .. } in judged {
            let fingerprint = finding.fingerprint();
            let is_proven = finding.needs.is_none() && !finding.is_assumed();
            let is_denied = policy.action_on(finding).0 == Action::Deny;
            if counts_policy && is_denied && is_proven && *action != Action::Mutate {
                self.actions.insert(fingerprint.clone(), Action::Deny);
            } else if !ruleset::counts_unnamed_services(policy.ruleset) && is_in_unnamed_service(finding, workload) {
                self.actions.insert(fingerprint.clone(), Action::Audit);
            }
            let gate = ruleset::counts_unknown_facts_of_other_servers;
            if finding.needs.is_some() && workload.is_other_server() && !gate(policy.ruleset) {
                self.advisory.insert(fingerprint, Ruleset::first_with(gate));
            } else if let Some(ruleset) = policy.ruleset_to_count(finding) {
                self.advisory.insert(fingerprint, ruleset);
            } else {
                self.counted.insert(fingerprint);
            }
        }
    }
}
