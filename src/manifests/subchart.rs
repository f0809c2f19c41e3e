//! The subchart that Helm made an object from. Its values are below its name in those of the release.

use super::document::Document;
use super::set::ManifestSet;
use crate::workload::prefix_keys;

/// The top keys under which users write the values of a server.
const SERVER_KEYS: [&str; 10] = [
    "redis",
    "valkey",
    "keydb",
    "redis-cluster",
    "valkey-cluster",
    "redis-ha",
    "redisCluster",
    "cache",
    "master",
    "primary",
];

impl ManifestSet {
    /// Lists the usual keys of a server after which no subchart and no template of a workload in this rendering is named.
    pub(crate) fn list_unread_keys(&self) -> Vec<&'static str> {
        let mut unread = SERVER_KEYS.to_vec();
        for template in self.candidates().filter_map(Document::find_template) {
            let path = template.split_once('/').map_or("", |(_, path)| path);
            match list_subcharts(&template).first() {
                Some(subchart) => unread.retain(|key| key != subchart),
                None => unread.retain(|key| !path.contains(key)),
            }
        }
        unread
    }
}

impl Document {
    /// Returns the template that Helm names in a comment above the object, such as `shop/charts/redis/templates/a.yaml`.
    pub(crate) fn find_template(&self) -> Option<String> {
        let bytes = self.source.read();
        let text = std::str::from_utf8(self.part.slice(&bytes)).ok()?;
        text.lines().find_map(|line| line.strip_prefix("# Source: ")).map(|path| path.trim().to_owned())
    }

    /// Completes the keys in texts that name values of the object's subchart.
    pub(super) fn complete_keys<'a>(&self, texts: impl Iterator<Item = &'a mut String>) {
        let Some(template) = self.find_template() else { return };
        let (prefix, chart) = (list_subcharts(&template).join("."), template.split('/').next().unwrap_or_default());
        for text in texts.filter(|_| !prefix.is_empty()) {
            if let Some(whole) = prefix_keys(text, &prefix, chart) {
                *text = whole;
            }
        }
    }
}

/// Lists the names or aliases of the subcharts in a template's path, the outermost first.
pub(crate) fn list_subcharts(template: &str) -> Vec<&str> {
    let (mut subcharts, mut folders) = (Vec::new(), template.split('/').skip(1));
    while folders.next() == Some("charts") {
        subcharts.extend(folders.next());
    }
    subcharts
}
