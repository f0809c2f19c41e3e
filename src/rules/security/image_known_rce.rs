//! The rule `image-known-rce`: the server's release has a published vulnerability that allows remote code execution.

use super::image_gone::find_discontinued_registry_folder;
use crate::kubernetes::array_at;
use crate::redis::{
    DATED_FACTS, Product, TagVersion, parse_image_version_if_publisher_is_known, parse_official_image_version,
};
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::rules::scene::{Scene, Tristate};
use crate::workload::{Container, Topology, split_repository_and_tag};

rule! {
    /// The release has a known flaw that allows remote code execution
    ///
    /// ## What it checks
    /// The rule compares each server's version with the fixes for its release line in this table. A line without a fix
    /// fails under any of its tags (`redis:7.0`, `redis:5`). So does every server from `bitnamilegacy`, whose images
    /// are older than all these fixes. The table ends with the release notes of August 2026 for Redis, and of December
    /// for Valkey, so it does not replace an image scanner.
    ///
    /// | flaw | fixed in Redis | fixed in Valkey |
    /// |---|---|---|
    /// | CVE-2025-49844 (October 2025) | 6.2.20, 7.2.11, 7.4.6, 8.0.4, 8.2.2 | 7.2.11, 8.0.6, 8.1.4 |
    /// | CVE-2026-25243 (May 2026) | 6.2.22, 7.2.14, 7.4.9, 8.2.6, 8.4.3, 8.6.3 | 7.2.13, 8.0.8, 8.1.7, 9.0.4 |
    /// | a flaw in RESTORE (July 2026) | 6.2.23, 7.2.15, 7.4.10, 8.2.8, 8.4.5, 8.6.5, 8.8.1 | |
    /// | CVE-2026-63639 (July 2026) | | 7.2.14, 8.0.10, 8.1.9, 9.0.5, 9.1.1 |
    /// | flaws in RDB loading or TLS (August 2026) | 6.2.24, 7.2.16, 7.4.11, 8.2.9, 8.4.6, 8.6.6, 8.8.2, 8.10.1 | |
    /// | CVE-2026-136155 (script debugger of 9.1) | | 9.1.2 |
    /// | CVE-2026-136156 (Cluster only) | | 7.2.15, 8.0.12, 8.1.11, 9.0.7, 9.1.3 |
    ///
    /// Valkey 8.1.13, 9.0.9, 9.1.5 and 9.2.2 fix further memory flaws, such as CVE-2026-125941. Those are not known to
    /// let a client run code, so they cause no finding, but the advice names these releases.
    ///
    /// An image of `bitnami` is judged by the version in its tag. Digests, tags that still move and images of other
    /// vendors pass, since their contents are unknown.
    ///
    /// An attacker must be able to connect. So the finding is info if the server has a password and NetworkPolicies
    /// limit its clients. The webhook does not read NetworkPolicies for this rule.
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
    /// Manual fix. A patch release reads and writes the same files. After a move to a newer release line, you may not
    /// be able to go back.
    ///
    /// ## Sources
    /// The release notes of Redis, and those of Valkey as others quote them. `src/redis/dated_facts.toml` names the
    /// source and its date for each row.
    pub(crate) struct ImageKnownRce = RuleInfo {
        id: "image-known-rce",
        group: "security",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
    }
}

/// The known remote code execution vulnerabilities of an image, with the texts for the finding.
struct ImageVulnerabilities {
    /// The affected releases as the subject of the finding's message, such as `every release of Redis 7.0`.
    affected_releases: String,
    /// The names of the vulnerabilities, oldest first.
    flaws: Vec<&'static str>,
    remark: String,
    fix: String,
}

impl SceneRule for ImageKnownRce {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        for server in workload.servers() {
            let Some(exposure) = find_image_vulnerabilities(&server.image, workload.topology) else { continue };
            let flaws = match exposure.flaws.as_slice() {
                [] => continue,
                [only] => (*only).to_owned(),
                [first, second] => format!("{first}, {second}"),
                [first, later @ ..] => format!("{first} and {} later flaws", later.len()),
            };
            let ImageVulnerabilities { affected_releases, remark, fix, .. } = exposure;
            let message = ViolationMessage::with_container_label(
                &server.name,
                format!("{affected_releases} lets a client run code on the server: {flaws}{remark}"),
            );
            let severity =
                if has_password_and_restricted_ingress(scene, server) { Severity::Info } else { Severity::Medium };
            let place = workload.place(server.at.join("image"));
            let finding = Self::finding(workload, &server.name, place, message);
            findings.push(finding.with_severity(severity).with_fix(Fix::display(&fix)));
        }
    }
}

const MOVE_TO_MAINTAINED_IMAGE: &str =
    "move to a maintained image (it starts empty if it keeps its data in another folder)";

fn find_image_vulnerabilities(image: &str, topology: Topology) -> Option<ImageVulnerabilities> {
    match parse_official_image_version(image) {
        Some((product, numbers)) => find_release_vulnerabilities(image, product, numbers, topology),
        None => {
            find_archived_image_vulnerabilities(image).or_else(|| find_bitnami_image_vulnerabilities(image, topology))
        }
    }
}

fn find_bitnami_image_vulnerabilities(image: &str, topology: Topology) -> Option<ImageVulnerabilities> {
    if image.contains('@') || !split_repository_and_tag(image).0.split('/').any(|folder| folder == "bitnami") {
        return None;
    }
    let (product, numbers) = parse_image_version_if_publisher_is_known(image)?;
    let exposure = if numbers.patch.is_none()
        && find_discontinued_registry_folder(image).is_some_and(|folder| folder.keeps_latest)
    {
        // A tag such as `7.4` stopped receiving updates when Bitnami archived it in `bitnamilegacy`.
        let archived = find_archived_image_vulnerabilities(&image.replacen("bitnami/", "bitnamilegacy/", 1))?;
        ImageVulnerabilities {
            affected_releases: format!("Bitnami's last {} {numbers}", product.display_name()),
            ..archived
        }
    } else {
        find_release_vulnerabilities(image, product, numbers, topology)?
    };
    Some(ImageVulnerabilities { fix: MOVE_TO_MAINTAINED_IMAGE.to_owned(), ..exposure })
}

fn find_release_vulnerabilities(
    image: &str,
    product: Product,
    numbers: TagVersion,
    topology: Topology,
) -> Option<ImageVulnerabilities> {
    let mut flaws = Vec::new();
    let mut first_safe = None;
    for flaw in DATED_FACTS.flaws.iter().filter(|flaw| !flaw.cluster_only || topology == Topology::Cluster) {
        if let Some(fixed_in) = flaw.find_fixed_release_if_tag_is_vulnerable(product, numbers) {
            flaws.push(flaw.name.as_str());
            first_safe = first_safe.max(Some(fixed_in));
        }
    }
    let [major, minor, patch] = DATED_FACTS.newest_advised_patch_or_first_fixed(product, first_safe?);
    let release = [numbers.major, numbers.minor.unwrap_or(0), numbers.patch.unwrap_or(0)];
    let remark = if release < [major, minor, 0] {
        "; its release line gets no more fixes"
    } else if DATED_FACTS.is_release_withdrawn(product, release) {
        "; the release was withdrawn"
    } else {
        ""
    };
    let is_candidate = split_repository_and_tag(image).1.is_some_and(|tag| tag.contains("-rc"));
    let affected_releases = if is_candidate {
        format!("every candidate for {} {numbers}", product.display_name())
    } else if numbers.patch.is_none() {
        format!("every release of {} {numbers}", product.display_name())
    } else {
        format!("{} {numbers}", product.display_name())
    };
    let fix = format!("update to the latest patch of {major}.{minor}, at least {major}.{minor}.{patch}");
    Some(ImageVulnerabilities { affected_releases, flaws, remark: remark.to_owned(), fix })
}

fn find_archived_image_vulnerabilities(image: &str) -> Option<ImageVulnerabilities> {
    let archive = DATED_FACTS.find_archived_namespace_of_image(image)?;
    let product = match split_repository_and_tag(image).0.rsplit('/').next()? {
        "redis" | "redis-cluster" => Product::Redis,
        "valkey" | "valkey-cluster" => Product::Valkey,
        _ => return None,
    };
    let flaws = DATED_FACTS
        .flaws
        .iter()
        .filter(|flaw| !flaw.fixes.versions_for(product).is_empty() && flaw.first.is_none() && !flaw.cluster_only);
    Some(ImageVulnerabilities {
        affected_releases: format!("every {} in {}", product.display_name(), archive.folder),
        flaws: flaws.map(|flaw| flaw.name.as_str()).collect(),
        remark: format!("; it has had no updates since {}", archive.when),
        fix: MOVE_TO_MAINTAINED_IMAGE.to_owned(),
    })
}

/// Returns true if the server requires a password and NetworkPolicies restrict its clients. The rule's `needs` omits
/// NetworkPolicies, so that admission makes no look-up for them.
fn has_password_and_restricted_ingress(scene: &Scene, server: &Container) -> bool {
    let auth = scene.ports_and_auth(server);
    if auth.password != Tristate::Yes {
        return false;
    }
    let policies = scene.list_ingress_network_policies().unwrap_or_default();
    let mut rules = policies.iter().flat_map(|policy| array_at(policy, "/spec/ingress"));
    !policies.is_empty()
        && !rules.any(|rule| {
            array_at(rule, "/from").is_empty()
                && auth.open_ports().any(|port| scene.network_rule_includes_port(rule, port))
        })
}

#[cfg(test)]
mod tests {
    use super::{DATED_FACTS, ImageKnownRce, Product};
    use crate::rules::define::rule::Described;
    use crate::rules::finding::fix::Severity;
    use crate::rules::testing::{Fixture, advises, finds, passes};

    #[test]
    fn a_release_is_compared_within_its_line() {
        finds::<ImageKnownRce>("image: redis:7.4.5-alpine", "server: CVE-2025-49844 (October 2025) and 3 later flaws");
        finds::<ImageKnownRce>("image: redis:7.4.9", "server: a flaw in RESTORE (July 2026), flaws in RDB");
        finds::<ImageKnownRce>("image: valkey/valkey:8.0.8", "CVE-2026-63639 (July 2026); the release was withdrawn");
        advises::<ImageKnownRce>("image: valkey/valkey:8.1.3", "at least 8.1.13");
        advises::<ImageKnownRce>("image: redis:8.10-rc2", "at least 8.10.1");
        for image in ["redis:6.2.24", "redis:7.4.11", "redis:8.10.1", "redis:8.12.0", "valkey/valkey:9.1.2"] {
            passes::<ImageKnownRce>(&format!("image: {image}"));
        }
    }

    #[test]
    fn reports_a_release_line_that_gets_no_more_fixes() {
        for tag in ["5.0.5", "7.0.15", "8.0.6", "7.0", "7.0-alpine", "6.0", "5", "4-alpine", "5.0-rc", "8.0"] {
            finds::<ImageKnownRce>(&format!("image: redis:{tag}"), "gets no more fixes");
        }
        advises::<ImageKnownRce>("image: redis:7.0.15", "at least 7.2.16");
        for image in ["redis:6", "redis:7", "redis:8", "redis:latest", "valkey/valkey:7", "valkey/valkey:8.0"] {
            passes::<ImageKnownRce>(&format!("image: {image}"));
        }
    }

    #[test]
    fn reports_an_archived_image_under_any_tag() {
        for image in ["bitnamilegacy/redis", "example.com/hub/bitnamilegacy/valkey:8.1.3-debian-12-r3@sha256:0"] {
            finds::<ImageKnownRce>(&format!("image: '{image}'"), "no updates since August 2025");
        }
    }

    #[test]
    fn a_bitnami_tag_is_judged_by_its_version() {
        finds::<ImageKnownRce>("image: bitnami/redis:7.2.4-debian-12-r9", "Redis 7.2.4 lets a client");
        finds::<ImageKnownRce>("image: example.com/bitnami/valkey-cluster:8.1.3", "Valkey 8.1.3 lets a client");
        finds::<ImageKnownRce>("image: docker.io/bitnami/redis:7.4", "Bitnami's last Redis 7.4 lets a client");
        advises::<ImageKnownRce>("image: bitnami/redis:7.4.2", "move to a maintained image");
        for image in ["bitnami/redis:latest", "example.com/bitnami/redis:7.4", "example.com/bitnami/redis:7.4.11"] {
            passes::<ImageKnownRce>(&format!("image: '{image}'"));
        }
    }

    #[test]
    fn passes_images_whose_release_is_unknown() {
        for image in ["redis:7.2", "redis:7.2.4@sha256:0", "bitnami/redis:7.2.4@sha256:0", "example.com/redis:7.2.4"] {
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
            Fixture::new(&objects).findings_of_scene_rule(ImageKnownRce {})[0].severity
        };
        assert_eq!(severity("--requirepass, x", "{from: [{podSelector: {}}]}"), Severity::Info);
        assert_eq!(severity("--requirepass, x", "{}"), Severity::Medium);
        assert_eq!(severity("", "{from: [{podSelector: {}}]}"), Severity::Medium);
    }

    #[test]
    fn the_rule_page_lists_every_known_flaw() {
        for flaw in &DATED_FACTS.flaws {
            let mut row = format!("| {} |", flaw.name);
            for product in [Product::Redis, Product::Valkey] {
                let fixes = flaw.fixes.versions_for(product).iter();
                let fixes: Vec<String> =
                    fixes.map(|[major, minor, patch]| format!(" {major}.{minor}.{patch}")).collect();
                row.extend([fixes.join(",").as_str(), " |"]);
            }
            assert!(ImageKnownRce::INFO.page.contains(&row), "{row}");
        }
    }
}
