//! Rules on probes and grace periods, such as a probe that kills a server which is only busy.

mod liveness_depends_on_others;
mod liveness_fails_while_loading;
mod password_mismatch;
mod probe_cannot_pass;
pub(crate) mod probe_delay_short;
mod probe_missing;
pub(crate) mod probe_timeout_short;
mod readiness_ignores_sync;
mod termination_grace_short;

use super::define::registry::Entry;

/// The rules on probes, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_model_rule::<probe_timeout_short::ProbeTimeoutShort>(),
    Entry::for_model_rule::<probe_delay_short::ProbeDelayShort>(),
    Entry::for_scene_rule::<probe_missing::ProbeMissing>(),
    Entry::for_scene_rule::<probe_cannot_pass::ProbeCannotPass>(),
    Entry::for_scene_rule::<liveness_fails_while_loading::LivenessFailsWhileLoading>(),
    Entry::for_scene_rule::<liveness_depends_on_others::LivenessDependsOnOthers>(),
    Entry::for_scene_rule::<readiness_ignores_sync::ReadinessIgnoresSync>(),
    Entry::for_scene_rule::<termination_grace_short::TerminationGraceShort>(),
    Entry::for_scene_rule::<password_mismatch::PasswordMismatch>(),
];
