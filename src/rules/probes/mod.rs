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

use super::registry::Entry;

/// The rules on probes, in the order in which Plimsoll prints them.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<probe_timeout_short::ProbeTimeoutShort>(),
    Entry::with_model::<probe_delay_short::ProbeDelayShort>(),
    Entry::with_scene::<probe_missing::ProbeMissing>(),
    Entry::with_scene::<probe_cannot_pass::ProbeCannotPass>(),
    Entry::with_scene::<liveness_fails_while_loading::LivenessFailsWhileLoading>(),
    Entry::with_scene::<liveness_depends_on_others::LivenessDependsOnOthers>(),
    Entry::with_scene::<readiness_ignores_sync::ReadinessIgnoresSync>(),
    Entry::with_scene::<termination_grace_short::TerminationGraceShort>(),
    Entry::with_scene::<password_mismatch::PasswordMismatch>(),
];
