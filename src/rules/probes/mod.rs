//! Rules on probes: what kills a server that is only busy.

mod liveness_depends_on_others;
mod liveness_fails_while_loading;
mod password_mismatch;
mod probe_cannot_pass;
pub(crate) mod probe_delay_short;
mod probe_missing;
pub(crate) mod probe_timeout_short;
mod readiness_ignores_sync;
mod termination_grace_short;

use super::harm::Harm;
use super::registry::Entry;
use super::same_cause::SameCause;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::with_model::<probe_timeout_short::ProbeTimeoutShort>()
        .with_cause(SameCause::AmongItself)
        .leads_to(Harm::ProbeKill)
        .with_values(probe_timeout_short::in_values),
    Entry::with_model::<probe_delay_short::ProbeDelayShort>()
        .leads_to(Harm::ProbeKill)
        .with_values(probe_delay_short::in_values),
    Entry::with_scene::<probe_missing::ProbeMissing>().with_values(probe_missing::in_values),
    Entry::with_scene::<probe_cannot_pass::ProbeCannotPass>().leads_to(Harm::ProbeKill),
    Entry::with_scene::<liveness_fails_while_loading::LivenessFailsWhileLoading>()
        .leads_to(Harm::ProbeKill)
        .with_values(liveness_fails_while_loading::in_values),
    Entry::with_scene::<liveness_depends_on_others::LivenessDependsOnOthers>()
        .leads_to(Harm::ProbeKill)
        .with_values(liveness_depends_on_others::in_values),
    Entry::with_scene::<readiness_ignores_sync::ReadinessIgnoresSync>().with_values(readiness_ignores_sync::in_values),
    Entry::with_scene::<termination_grace_short::TerminationGraceShort>().about_durability(),
    Entry::with_scene::<password_mismatch::PasswordMismatch>().leads_to(Harm::FailedStart),
];
