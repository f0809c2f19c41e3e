//! Validates Kubernetes names (RFC 1123) and the names of custom rules.

/// The maximum length of a DNS label and of a custom rule's name, in bytes.
pub(crate) const MAX_LABEL_BYTES: usize = 63;
/// The maximum length of a DNS subdomain, in bytes.
const MAX_SUBDOMAIN_BYTES: usize = 253;

/// Returns true if `name` is a DNS label, as the name of a namespace must be.
pub(crate) fn is_dns_label(name: &str) -> bool {
    name.len() <= MAX_LABEL_BYTES && has_dns_label_syntax(name)
}

/// Returns true if `name` is a DNS subdomain (labels joined by dots), as the name of a workload or policy must be.
pub(crate) fn is_dns_subdomain(name: &str) -> bool {
    name.len() <= MAX_SUBDOMAIN_BYTES && name.split('.').all(has_dns_label_syntax)
}

/// Returns true if `name` is valid for a custom rule.
pub(crate) fn is_valid_custom_rule_name(name: &str) -> bool {
    is_dns_label(name)
}

fn has_dns_label_syntax(part: &str) -> bool {
    let has_valid_characters = part.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    !part.is_empty() && has_valid_characters && !part.starts_with('-') && !part.ends_with('-')
}

/// Returns true unless two manifests name different namespaces. An empty namespace matches any, because it is chosen
/// when the manifest is applied.
pub(crate) fn may_be_same_namespace(first_namespace: &str, second_namespace: &str) -> bool {
    first_namespace == second_namespace || first_namespace.is_empty() || second_namespace.is_empty()
}

/// Returns the name of a generated object without the hash suffix that Kustomize derives from its content; `None` if
/// the name has no such suffix.
pub(crate) fn strip_kustomize_hash_suffix(name: &str) -> Option<&str> {
    const HASH_LENGTH: usize = 10;
    let (stem, hash) = name.rsplit_once('-')?;
    (hash.len() == HASH_LENGTH && hash.bytes().all(|byte| b"2456789bcdfghkmt".contains(&byte))).then_some(stem)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_the_names_that_the_api_server_accepts() {
        for good in ["a", "redis-node", "3", "payments.eu", &"x".repeat(63)] {
            assert!(is_dns_subdomain(good), "{good}");
        }
        for wrong in ["", "redis-*", "My_Policy", "-a", "a-", "a..b", ".a", "a b", "ü", &"x".repeat(254)] {
            assert!(!is_dns_subdomain(wrong), "{wrong}");
        }
        assert!(is_dns_label("shop") && !is_dns_label("shop.eu") && !is_dns_label(&"x".repeat(64)));
    }
}
