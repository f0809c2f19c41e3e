//! Keeps a memory limit, its request and the directives that follow from it in one file of a release's values.

use super::amount::QuantitySource;
use super::attempt::ReleaseSources;
use super::drafts::EditedTexts;
use super::state::{RenderedContainer, RenderedFix};
use super::tree::append_keys_to_pointer;
use super::values::SizePlace;
use crate::fix::growth::is_memory_request_or_limit;
use crate::kubernetes::Pointer;
use crate::rules::Edit;
use crate::rules::maxmemory::size::MAXMEMORY;
use crate::workload::HelmValueEdit;

const LIMIT: &str = "/limits/memory";

impl ReleaseSources<'_> {
    /// Returns the place for the values of `fix`, which is any place unless they depend on the memory limit.
    pub(super) fn find_size_place_for_fix(&self, fix: &RenderedFix, drafts: &EditedTexts) -> SizePlace {
        let is_sized = fix.edits().iter().any(|edit| match edit {
            Edit::Set { at, .. } => is_memory_request_or_limit(at),
            Edit::Directive { name, derived, .. } => derived.is_some() || name == MAXMEMORY,
        });
        if !is_sized {
            return SizePlace::default();
        }
        let mut keys = list_limit_keys_of_known_chart(fix.container.as_ref());
        if keys.is_empty() {
            match self.trace_limit(fix, drafts) {
                QuantitySource::Literal => return SizePlace::default(),
                source => keys.extend(source.values_key()),
            }
        }
        let sets_limit =
            fix.edits().iter().any(|edit| matches!(edit, Edit::Set { at, .. } if at.as_str().ends_with(LIMIT)));
        self.values.find_place_for_size(drafts, &keys, sets_limit)
    }

    /// Returns the place for the values of a suggestion for a known chart.
    pub(super) fn find_size_place_for_suggestion(
        &self,
        edits: &[HelmValueEdit],
        container: Option<&RenderedContainer>,
        drafts: &EditedTexts,
    ) -> SizePlace {
        let (mut is_sized, mut sets_limit) = (false, false);
        for edit in edits {
            match edit {
                HelmValueEdit::Directive(edit) => {
                    is_sized |= edit.name == MAXMEMORY || edit.name.starts_with("client-output-buffer-limit");
                }
                HelmValueEdit::Set { key, value } => {
                    sets_limit |= key.ends_with("limits.memory") || value.pointer(LIMIT).is_some();
                    is_sized |= key.ends_with("requests.memory");
                }
                HelmValueEdit::AtLeast { key, .. } => sets_limit |= key.ends_with("limits.memory"),
            }
        }
        if !is_sized && !sets_limit {
            return SizePlace::default();
        }
        self.values.find_place_for_size(drafts, &list_limit_keys_of_known_chart(container), sets_limit)
    }

    fn trace_limit(&self, fix: &RenderedFix, drafts: &EditedTexts) -> QuantitySource {
        let mut sources = Vec::new();
        for resources in &fix.resources {
            let Some(file) = resources.template.as_deref().and_then(|path| self.open_chart_file(path)) else {
                return QuantitySource::Unknown;
            };
            let at = resources.at.key("limits").key("memory");
            sources.push(QuantitySource::trace_in_template(drafts.current_text(&file), &resources.object, &at));
        }
        QuantitySource::common_or_unknown(sources)
    }
}

/// Lists the keys that can set the container's limit: its own, and that of a preset.
fn list_limit_keys_of_known_chart(container: Option<&RenderedContainer>) -> Vec<Pointer> {
    let Some(RenderedContainer { section: Some(section), subchart_prefix, .. }) = container else { return Vec::new() };
    let keys = [format!("{}.limits.memory", section.resources), format!("{}Preset", section.resources)];
    keys.iter().map(|key| append_keys_to_pointer(subchart_prefix, key.split('.'))).collect()
}
