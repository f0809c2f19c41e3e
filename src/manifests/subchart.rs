//! The subchart that Helm made an object from. Its values are below its name in those of the release.

use super::document::Document;
use crate::workload::prefix_keys;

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
