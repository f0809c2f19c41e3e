//! The rule `image-tag-mutable`: an image's tag, such as `latest`, may point to another release later.

use crate::redis::{DATED_FACTS, has_placeholder};
use crate::rules::define::context::Context;
use crate::rules::define::info::FixSafety;
use crate::rules::define::profile::{AUDIT, Profiles, WARN};
use crate::rules::define::registry::rule;
use crate::rules::define::rule::ModelRule;
use crate::rules::finding::fix::{Fix, Severity};
use crate::rules::finding::{Finding, ViolationMessage};
use crate::workload::{Workload, split_repository_and_tag};

rule! {
    /// The image's tag names no single release
    ///
    /// ## What it checks
    /// The image of each server and Sentinel must have a digest, or a tag with three version numbers, a commit hash or
    /// a build number. `latest`, `alpine`, `7.4` and a missing tag can all move to another release. The tags of a
    /// release line that has ended (`7.0`) and those of `bitnamilegacy` no longer move, so they pass.
    ///
    /// ## Why it matters
    /// A Pod that restarts on another node may pull a different release than its peers run. A newer server writes files
    /// that an older one refuses, so replication and rollbacks can break without any change of yours.
    ///
    /// ## Fails
    /// ```yaml
    /// image: redis:8
    /// ```
    ///
    /// ## Fixed
    /// ```yaml
    /// image: redis:8.6.6
    /// ```
    ///
    /// ## Parameters
    /// None.
    ///
    /// ## Fix safety
    /// Manual fix: pin the release that runs now (`INFO server`) or a later one, never an earlier one.
    ///
    /// ## Sources
    /// Kubernetes, "Images".
    pub(crate) struct ImageTagMutable = RuleInfo {
        id: "image-tag-mutable",
        group: "security",
        severity: Severity::Low,
        fix: FixSafety::Display,
        profiles: Profiles::all(AUDIT).production(WARN),
    }
}

impl ModelRule for ImageTagMutable {
    fn check(&self, _: &Context, findings: &mut Vec<Finding>, workload: &Workload) {
        let mut reported = Vec::new();
        for redis in workload.redis_containers() {
            let image = redis.image.as_str();
            let (_, tag) = split_repository_and_tag(image);
            let is_unresolved = image.is_empty() || has_placeholder(image.as_bytes());
            let is_fixed = image.contains('@')
                || tag.is_some_and(tag_identifies_one_release)
                || DATED_FACTS.is_image_archived_or_without_security_fixes(image);
            if is_fixed || is_unresolved || reported.contains(&image) {
                continue;
            }
            reported.push(image);
            let tag_description =
                tag.map_or_else(|| "has no tag".to_owned(), |tag| format!("has the moving tag {tag}"));
            let message = ViolationMessage::with_container_label(
                &redis.name,
                format!("the image {tag_description}, so a restart may bring another release"),
            );
            let fix = Fix::display("pin the release that runs now, by all three version numbers or by a digest");
            findings.push(
                Self::finding(workload, &redis.name, workload.place(redis.at.join("image")), message).with_fix(fix),
            );
        }
    }
}

fn tag_identifies_one_release(tag: &str) -> bool {
    tag.split(['-', '_']).any(|segment| {
        let numbers = segment.trim_start_matches('v').split('.').take_while(|number| number.parse::<u32>().is_ok());
        let is_build = segment.len() >= 4 && segment.bytes().all(|byte| byte.is_ascii_digit());
        let is_hash = segment.len() >= 7 && segment.bytes().all(|byte| byte.is_ascii_hexdigit());
        numbers.count() >= 3 || is_build || is_hash
    })
}

#[cfg(test)]
mod tests {
    use super::ImageTagMutable;
    use crate::rules::testing::{finds, passes};

    #[test]
    fn reports_tags_with_fewer_than_three_version_numbers() {
        for image in
            ["redis:latest", "redis:7.4", "redis:7-alpine3.21", "valkey/valkey:unstable", "bitnami/redis:7.4-debian-12"]
        {
            finds::<ImageTagMutable>(&format!("image: '{image}'"), "the moving tag");
        }
        finds::<ImageTagMutable>("image: example.com:5000/library/redis", "has no tag");
    }

    #[test]
    fn releases_digests_and_builds_pass() {
        for image in [
            "redis:7.4.11-alpine",
            "redis:7@sha256:00",
            "redis:7.0-alpine",
            "redis:5.0-rc",
            "bitnamilegacy/redis:latest",
            "eqalpha/keydb:x86_64_v6.3.4",
            "example.com/redis:sha-1a2b3c4",
            "example.com/redis:20260501",
            "redis:${TAG}",
        ] {
            passes::<ImageTagMutable>(&format!("{{image: '{image}', command: [redis-server]}}"));
        }
    }
}
