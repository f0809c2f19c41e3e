//! The rule `image-gone`: the registry no longer serves an image.

use crate::kubernetes::{array_at, text_at};
use crate::redis::{DATED_FACTS, GoneFolder, has_placeholder};
use crate::rules::advice::chart_fix::{ChartFix, HelmAdvice};
use crate::rules::define::harm::Harm;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::SceneRule;
use crate::rules::finding::Finding;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::scene::Scene;
use crate::workload::split_repository_and_tag;

rule! {
    /// The registry no longer serves the image
    ///
    /// ## What it checks
    /// The rule reports a container whose image has a versioned tag from `docker.io/bitnami`. Bitnami began to move
    /// those tags to `bitnamilegacy` on 28 August 2025. `latest` and digests pass. It also reports every image from
    /// `public.ecr.aws/bitnami`, which was closed on 10 June 2026. Other registries and `imagePullPolicy: Never` pass.
    ///
    /// ## Why it matters
    /// The Pod runs as long as its node has the image. On the next node it stays in `ImagePullBackOff`, typically during an
    /// upgrade of the cluster.
    ///
    /// ## Fails
    /// ```yaml
    /// image: bitnami/redis:8.2.1-debian-12-r0
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// image: bitnamilegacy/redis:8.2.1-debian-12-r0
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix. `bitnamilegacy` has the same images, but gets no security fixes; other images start differently.
    /// Turn the rule off if your nodes pull Docker Hub through a mirror that keeps them.
    ///
    /// ## Sources
    /// Bitnami's announcements: bitnami/containers, issues 83267 and 93713. The registries were not asked.
    pub(crate) struct ImageGone = RuleInfo {
        id: "image-gone",
        group: "security",
        severity: Severity::Medium,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN).cache(WARN),
        harm: Some(Harm::FailedPull),
        in_values: Some(advise_as_helm_values),
    }
}

const DOCKER_HUB_PREFIXES: [&str; 4] =
    ["docker.io/", "index.docker.io/", "registry-1.docker.io/", "registry.hub.docker.com/"];

impl SceneRule for ImageGone {
    fn check(&self, scene: &Scene, findings: &mut Vec<Finding>) {
        let workload = scene.workload();
        let mut finding: Option<Finding> = None;
        for field in ["containers", "initContainers"] {
            for (index, container) in array_at(scene.pod_spec(), &format!("/{field}")).iter().enumerate() {
                let image = text_at(container, "/image");
                let Some(GoneFolder { registry, when, .. }) = find_discontinued_registry_folder(image) else {
                    continue;
                };
                if text_at(container, "/imagePullPolicy") == "Never" {
                    continue;
                }
                let place = workload.place(scene.pointer_in_pod_template("spec").key(field).key(index).key("image"));
                finding = Some(if let Some(finding) = finding {
                    finding.with_related_place(place, "gone too")
                } else {
                    let message =
                        format!("{registry} stopped serving {image} in {when}: a Pod on a new node can't start");
                    let fix = "move to a maintained image; until then bitnamilegacy has the same tags, without updates";
                    Self::finding(workload, "image", place, message)
                        .with_fix(Fix::display(fix))
                        .with_risk_of_advice("another image may keep its data in another folder, and start empty")
                });
            }
        }
        findings.extend(finding);
    }
}

pub(super) fn find_discontinued_registry_folder(image: &str) -> Option<&'static GoneFolder> {
    if has_placeholder(image.as_bytes()) {
        return None;
    }
    let (repository, tag) = split_repository_and_tag(image);
    let repository = DOCKER_HUB_PREFIXES.iter().find_map(|host| repository.strip_prefix(host)).unwrap_or(repository);
    let is_versioned = tag.is_some_and(|tag| tag.starts_with(|first: char| first.is_ascii_digit()));
    let folder = DATED_FACTS.gone.iter().find(|folder| repository.starts_with(&folder.prefix))?;
    (!folder.keeps_latest || (is_versioned && !image.contains('@'))).then_some(folder)
}

/// Returns the advice as Helm values for Bitnami's charts, which refuse another image repository unless
/// `allowInsecureImages` is set.
fn advise_as_helm_values(chart: &ChartFix) -> Option<HelmAdvice> {
    if chart.keys.chart.images.is_empty() {
        return None;
    }
    let mut values = Vec::new();
    for place in [&chart.finding.at].into_iter().chain(chart.finding.related.iter().map(|other| &other.place)) {
        let container = place.at.parent()?.find(chart.object)?;
        let (name, image) = (text_at(container, "/name"), text_at(container, "/image"));
        let own = chart.keys.chart.images.iter().find(|(container, _)| *container == name);
        let key = match own {
            Some((_, key)) => key,
            None if image == chart.container.image => "image",
            None => {
                let keys = format!(
                    "{}, and global.security.allowInsecureImages",
                    chart.keys.with_subchart_prefix("image.repository")
                );
                return Some(HelmAdvice::Note(chart.append_chart_name(&format!("see each {keys}"))));
            }
        };
        let (registry, product) = split_repository_and_tag(image).0.rsplit_once("bitnami/")?;
        if !registry.is_empty() && !DOCKER_HUB_PREFIXES.contains(&registry) {
            values.push((format!("{key}.registry"), "docker.io".to_owned()));
        }
        values.push((format!("{key}.repository"), format!("bitnamilegacy/{product}")));
    }
    values.sort();
    values.dedup();
    let settings: Vec<String> =
        values.iter().map(|(key, value)| format!("{} to {value}", chart.keys.with_subchart_prefix(key))).collect();
    Some(chart.helm_advice_without_edits(&format!("move to a maintained image; until then, for copies without updates, set {} and global.security.allowInsecureImages to true", settings.join(", "))))
}

#[cfg(test)]
mod tests {
    use super::ImageGone;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn reports_all_images_of_a_pod_in_one_finding() {
        let init = "pod: {initContainers: [{name: a, image: 'docker.io/bitnami/os-shell:12'}]}";
        finds::<ImageGone>(init, "docker.io/bitnami/os-shell:12");
        finds::<ImageGone>(&format!("image: registry-1.docker.io/bitnami/valkey:8.1\n{init}"), "bitnami/valkey:8.1");
    }

    #[test]
    fn reports_every_bitnami_tag_on_ecr_public() {
        for tag in ["", ":latest", ":7.4.2-debian-12-r0", "@sha256:0"] {
            finds::<ImageGone>(&format!("image: 'public.ecr.aws/bitnami/redis{tag}'"), "ECR Public stopped serving");
        }
        passes::<ImageGone>("image: public.ecr.aws/docker/library/redis:7.4");
    }

    #[test]
    fn images_that_are_still_served_pass() {
        for image in
            ["bitnami/redis", "bitnami/redis:latest", "example.com/bitnami/redis:7.4", "bitnami/redis:7.4@sha256:0"]
        {
            passes::<ImageGone>(&format!("image: '{image}'"));
        }
        passes::<ImageGone>("{image: 'bitnami/redis:7.4', imagePullPolicy: Never}");
    }
}
