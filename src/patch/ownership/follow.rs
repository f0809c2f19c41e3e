//! In a Pod that a controller creates, owned derived directives follow a limit that was changed on the way.

use serde_json::Value;

use super::mark::{Key, Mark};
use super::owned::{delivered, directive};

/// Makes each owned derived directive in a Pod follow its limit. `wanted` returns the new value from the key and the
/// limit it was derived from; `None` keeps it. Returns whether anything changed.
pub fn follow_limits(pod: &mut Value, mark: &Mark, wanted: &dyn Fn(&Key, u64) -> Option<String>) -> bool {
    let mut is_changed = false;
    for (key, entry) in &mark.entries {
        let (Some(delivered), Some(directive), Some(limit)) =
            (delivered(mark, key), directive(key, entry), entry.limit_bytes())
        else {
            continue;
        };
        if !delivered.holds(pod, directive) {
            continue;
        }
        if let Some(wanted) = wanted(key, limit).filter(|wanted| wanted != directive.value) {
            delivered.rewrite(pod, directive, &wanted);
            is_changed = true;
        }
    }
    is_changed
}
