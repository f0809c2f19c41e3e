//! A release with a published flaw that lets a client run code on the server.

use crate::kubernetes::list;
use crate::redis::Product::{Redis, Valkey};
use crate::redis::{Product, is_official_image, release_of};
use crate::rules::finding::{Finding, Fix, Severity};
use crate::rules::info::FixSafety;
use crate::rules::profile::{AUDIT, Profiles, WARN};
use crate::rules::registry::{SceneRule, rule};
use crate::rules::scene::{Answer, Scene};
use crate::workload::Container;

rule! {
    /// The release has a known flaw that allows remote code execution
    ///
    /// ## What it checks
    /// The release of each server against this table, within its release line. An older line without a fix fails. The table
    /// was checked against the release notes in December 2026. It replaces no image scanner: later patches fix further flaws.
    ///
    /// | flaw | published | fixed in Redis | fixed in Valkey |
    /// |---|---|---|---|
    /// | CVE-2025-49844 (Lua) | October 2025 | 6.2.20, 7.2.11, 7.4.6, 8.0.4, 8.2.2 | 7.2.11, 8.0.6, 8.1.4 |
    /// | CVE-2026-25243 (`RESTORE`) | May 2026 | 6.2.22, 7.2.14, 7.4.9, 8.2.6, 8.4.3, 8.6.3 | 7.2.13, 8.0.8, 8.1.7, 9.0.4 |
    ///
    /// Digests, moving tags and images of other vendors pass, since their contents are unknown. Both flaws take a client that
    /// is logged in, so the finding is info where there is a password and NetworkPolicies name who may connect. Admission
    /// reads no NetworkPolicies.
    ///
    /// ## Why it matters
    /// Any client can take over the server's container, with its data, its passwords and its place in the network.
    ///
    /// ## Fails
    /// ```yaml
    /// image: redis:7.4.5
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// image: redis:7.4.11
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. A patch release reads and writes the same files; from a newer line there may be no way back.
    ///
    /// ## Sources
    /// The release notes of Redis and Valkey.
    pub(crate) struct ImageKnownRce = RuleInfo {
        id: "image-known-rce",
        group: "security",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
        since: (0, 2),
    }
}

type Release = [u16; 3];

/// A flaw with the first fixed release of each line, oldest line first.
struct Flaw {
    name: &'static str,
    redis: &'static [Release],
    valkey: &'static [Release],
}

/// Oldest first.
const FLAWS: [Flaw; 2] = [
    Flaw {
        name: "CVE-2025-49844 (October 2025)",
        redis: &[[6, 2, 20], [7, 2, 11], [7, 4, 6], [8, 0, 4], [8, 2, 2]],
        valkey: &[[7, 2, 11], [8, 0, 6], [8, 1, 4]],
    },
    Flaw {
        name: "CVE-2026-25243 (May 2026)",
        redis: &[[6, 2, 22], [7, 2, 14], [7, 4, 9], [8, 2, 6], [8, 4, 3], [8, 6, 3]],
        valkey: &[[7, 2, 13], [8, 0, 8], [8, 1, 7], [9, 0, 4]],
    },
];

impl Flaw {
    /// Returns the nearest release with the fix; `None` if this release has it.
    fn fix_for(&self, product: Product, release: Release) -> Option<Release> {
        let fixes = match product {
            Redis => self.redis,
            Valkey => self.valkey,
            Product::KeyDb => &[],
        };
        let [major, minor, _] = release;
        fixes.iter().copied().find(|fix| *fix >= [major, minor, 0]).filter(|fix| release < *fix)
    }
}

impl SceneRule for ImageKnownRce {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some((product, release)) = exact_release(&server.image) else { continue };
            let open = FLAWS.iter().filter_map(|flaw| Some((flaw.name, flaw.fix_for(product, release)?)));
            let (names, fixes): (Vec<&str>, Vec<Release>) = open.unzip();
            let Some([major, minor, patch]) = fixes.into_iter().max() else { continue };
            let has_ended = release < [major, minor, 0];
            let message = format!(
                "container {}: {} {} lets a client run code on the server: {}{}",
                server.name,
                product.name(),
                release.map(|number| number.to_string()).join("."),
                names.join(", "),
                if has_ended { "; its release line gets no more fixes" } else { "" },
            );
            let fix = Fix::display(&format!(
                "update to the latest patch of {major}.{minor}, at least {major}.{minor}.{patch}"
            ));
            let severity = if is_shielded(scene, server) { Severity::Info } else { Severity::Medium };
            let place = workload.place(server.at.join("image"));
            findings.push(Self::finding(workload, &server.name, place, message).severity(severity).fix(fix));
        }
    }
}

fn exact_release(image: &str) -> Option<(Product, Release)> {
    let (product, numbers) = release_of(image)?;
    let release = [numbers.major, numbers.minor?, numbers.patch?];
    (is_official_image(image) && !image.contains('@')).then_some((product, release))
}

/// Returns true if only named Pods can connect, and have to log in. `needs` omits the kind, so that admission lists nothing.
fn is_shielded(scene: &Scene, server: &Container) -> bool {
    let auth = scene.auth(server);
    if auth.password != Answer::Yes {
        return false;
    }
    let policies = scene.ingress_policies().unwrap_or_default();
    let mut rules = policies.iter().flat_map(|policy| list(policy, "/spec/ingress"));
    !policies.is_empty()
        && !rules.any(|rule| list(rule, "/from").is_empty() && auth.ports().any(|port| scene.covers_port(rule, port)))
}

#[cfg(test)]
mod tests {
    use super::{FLAWS, ImageKnownRce};
    use crate::rules::finding::Severity;
    use crate::rules::registry::Described;
    use crate::rules::testing::{Fixture, advises, finds, passes};

    #[test]
    fn a_release_is_compared_within_its_line() {
        finds::<ImageKnownRce>("image: redis:7.4.5-alpine", "server: CVE-2025-49844 (October 2025), CVE-2026-25243");
        finds::<ImageKnownRce>("image: redis:7.4.8", "server: CVE-2026-25243");
        advises::<ImageKnownRce>("image: valkey/valkey:8.1.3", "at least 8.1.7");
        for image in ["redis:6.2.22", "redis:7.4.9", "redis:8.2.6", "redis:8.8.0", "valkey/valkey:9.1.0"] {
            passes::<ImageKnownRce>(&format!("image: {image}"));
        }
    }

    #[test]
    fn a_line_without_a_fix_has_ended() {
        for image in ["redis:5.0.5", "redis:7.0.15", "redis:8.0.6"] {
            finds::<ImageKnownRce>(&format!("image: {image}"), "gets no more fixes");
        }
        advises::<ImageKnownRce>("image: redis:7.0.15", "at least 7.2.14");
    }

    #[test]
    fn unknown_contents_pass() {
        for image in
            ["redis:7.2", "redis:7.2.4@sha256:0", "bitnami/redis:7.2.4-debian-12-r9", "example.com/redis:7.2.4"]
        {
            passes::<ImageKnownRce>(&format!("image: '{image}'"));
        }
    }

    #[test]
    fn a_password_and_a_network_policy_together_make_it_info() {
        let severity = |args: &str, rule: &str| {
            let objects = format!(
                "{{image: 'redis:7.4.5', args: [{args}]}}\n---\n{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, \
                 metadata: {{name: a, namespace: shop}}, spec: {{ingress: [{rule}]}}}}"
            );
            Fixture::new(&objects).findings_of(ImageKnownRce {})[0].severity
        };
        assert_eq!(severity("--requirepass, x", "{from: [{podSelector: {}}]}"), Severity::Info);
        assert_eq!(severity("--requirepass, x", "{}"), Severity::Medium);
        assert_eq!(severity("", "{from: [{podSelector: {}}]}"), Severity::Medium);
    }

    #[test]
    fn the_page_shows_the_table() {
        for fixes in FLAWS.iter().flat_map(|flaw| [flaw.redis, flaw.valkey]) {
            let releases: Vec<String> =
                fixes.iter().map(|[major, minor, patch]| format!("{major}.{minor}.{patch}")).collect();
            assert!(ImageKnownRce::INFO.page.contains(&format!("| {} |", releases.join(", "))), "{releases:?}");
        }
    }
}
