//! Rules on Dragonfly. No other rule checks a Dragonfly server, and none of these rules has an automatic fix.

mod dragonfly_auth_missing;
mod dragonfly_cannot_start;
mod dragonfly_exposed_outside;
mod dragonfly_limit_missing;
mod dragonfly_maxmemory_near_limit;
mod dragonfly_password_in_plain_text;
mod dragonfly_probe_unfit;
mod dragonfly_request_below_limit;

use super::define::registry::Entry;

/// The rules of this group, in the order of every table that we print.
pub(crate) const RULES: &[Entry] = &[
    Entry::for_scene_rule::<dragonfly_cannot_start::DragonflyCannotStart>(),
    Entry::for_scene_rule::<dragonfly_limit_missing::DragonflyLimitMissing>(),
    Entry::for_scene_rule::<dragonfly_request_below_limit::DragonflyRequestBelowLimit>(),
    Entry::for_scene_rule::<dragonfly_maxmemory_near_limit::DragonflyMaxmemoryNearLimit>(),
    Entry::for_scene_rule::<dragonfly_probe_unfit::DragonflyProbeUnfit>(),
    Entry::for_scene_rule::<dragonfly_auth_missing::DragonflyAuthMissing>(),
    Entry::for_scene_rule::<dragonfly_password_in_plain_text::DragonflyPasswordInPlainText>(),
    Entry::for_scene_rule::<dragonfly_exposed_outside::DragonflyExposedOutside>(),
];
