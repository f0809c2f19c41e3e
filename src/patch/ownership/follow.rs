//! Recomputes the owned directives that are derived from the memory limit, if a controller creates a Pod whose limit
//! differs from the limit in the Pod template.

use serde_json::Value;

use super::mark::{Key, Mark};
use super::owned::{directives_with_same_delivery, entry_as_directive};

/// Updates each owned directive in `pod` that was derived from a memory limit. `value_for_limit` gets the directive's key and
/// that limit in bytes, and returns the new value, or `None` to keep the current value. Returns true if `pod` changed.
pub(crate) fn follow_limits(
    pod: &mut Value,
    mark: &Mark,
    value_for_limit: &dyn Fn(&Key, u64) -> Option<String>,
) -> bool {
    let mut is_changed = false;
    for (key, entry) in &mark.entries {
        let (Some(delivered), Some(directive), Some(limit)) =
            (directives_with_same_delivery(mark, key), entry_as_directive(key, entry), entry.limit_bytes())
        else {
            continue;
        };
        if !delivered.contains_directive(pod, directive) {
            continue;
        }
        if let Some(value) = value_for_limit(key, limit).filter(|value| value != directive.value) {
            delivered.set_directive_value(pod, directive, &value);
            is_changed = true;
        }
    }
    is_changed
}

/// Gives a directive of `mark` another value in `pod`. Returns false unless the Pod had the marked value.
pub(crate) fn replace_directive(pod: &mut Value, mark: &Mark, key: &Key, value: &str) -> bool {
    let directive = mark.entries.get(key).and_then(|entry| entry_as_directive(key, entry));
    let Some((delivered, directive)) = directives_with_same_delivery(mark, key).zip(directive) else { return false };
    let is_replaced = directive.value != value && delivered.contains_directive(pod, directive);
    if is_replaced {
        delivered.set_directive_value(pod, directive, value);
    }
    is_replaced
}
