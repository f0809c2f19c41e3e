//! The edits of `fix --workload … --memory …` for a server that has a lower memory limit.

use crate::kubernetes::{Pointer, Quantity};
use crate::rules::advice::directive::DirectiveValue;
use crate::rules::advice::step::AdviceStep;
use crate::rules::finding::ViolationMessage;
use crate::rules::finding::applicability::Applicability;
use crate::rules::finding::fix::Fix;
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::scene::Scene;
use crate::workload::Container;

/// One edit, with the parts of the finding that carries it.
pub(in crate::rules) struct ResizeEdit {
    pub(in crate::rules) subject: String,
    pub(in crate::rules) at: Pointer,
    pub(in crate::rules) message: ViolationMessage,
    pub(in crate::rules) fix: Fix,
}

/// Raises the limit, the request and a written maxmemory. A missing directive is left to its own rule.
pub(in crate::rules) fn list_resize_edits(scene: &Scene, server: &Container, limit: u64) -> Vec<ResizeEdit> {
    let Some(old) = server.memory.limit_bytes().filter(|old| *old < limit) else { return Vec::new() };
    // A container may not have more than its Pod.
    if !scene.workload().pod_memory.is_unset() {
        return Vec::new();
    }
    let text = Quantity::of_bytes(limit).to_string();
    let edit = |subject: String, fix: Fix| {
        let message = format!("its memory limit {} is below --memory {text}", Quantity::of_bytes(old));
        let message = ViolationMessage::with_container_label(&server.name, message);
        ResizeEdit { subject, at: server.at.join("resources"), message, fix }
    };
    let set =
        |kind: &str| AdviceStep::set_workload_field(server.at.join(&format!("resources/{kind}/memory")), text.as_str());
    let fix = Fix::new(Applicability::Safe, &format!("raise the memory limit and the request to {text}"));
    let mut edits = vec![edit(server.name.clone(), fix.with_step(set("limits")).with_step(set("requests")))];

    let derivation = scene.context().derivation;
    let written = server.config.as_ref().and_then(|config| config.maxmemory.value()).map_or(0, |setting| setting.value);
    if let Some(derived) = derivation.maxmemory_for(scene.workload(), server, limit)
        && (1..derived).contains(&written)
        // A limit that was advised for large output buffers has no room for more.
        && derivation.smallest_limit_for_server(scene.workload(), server, written) < limit
    {
        let value = DirectiveValue::from(size::format_redis_size(derived)).derived(text.clone(), derivation.name());
        let fix = Fix::for_setting_directive(scene.context(), server, MAXMEMORY, value, Vec::new());
        edits.push(edit(format!("{}/{MAXMEMORY}", server.name), fix));
    }
    edits
}
