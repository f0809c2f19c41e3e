//! The text output of `plimsoll why`: the values that Plimsoll wrote, as recorded in each workload's mark.

use std::io;

use crate::kubernetes::{Kind, Quantity};
use crate::patch::MARK_ANNOTATION;
use crate::report::format::ToText;
use crate::report::marks::{MarkedValue, MarkedWorkload, Marks};
use crate::report::page::Page;

impl ToText for Marks {
    fn write_text(&self, page: &mut Page<'_>) -> io::Result<()> {
        for workload in &self.workloads {
            write_owned_values(page, workload)?;
            if let Some(place) = workload.start_place {
                writeln!(page.out, "  {}", MarkedWorkload::describe_reliance_on_webhook(place))?;
            }
        }
        Ok(())
    }
}

fn write_owned_values(page: &mut Page<'_>, workload: &MarkedWorkload) -> io::Result<()> {
    let name = &workload.object;
    if workload.is_unreadable {
        let message =
            format!("its annotation {MARK_ANNOTATION} can't be read, so no value counts as written by Plimsoll");
        return writeln!(page.out, "{name}: {message}");
    }
    if workload.values.is_empty() {
        let hint = if name.kind == "Pod" { "; for the values of its Pod template, ask about its workload" } else { "" };
        return writeln!(page.out, "{name}: Plimsoll wrote nothing into it{hint}");
    }
    writeln!(page.out, "{name}: Plimsoll wrote:")?;
    let holder = if Kind::of(name).is_some_and(Kind::is_redis_operator_custom_resource) { "" } else { "container " };
    for value in &workload.values {
        writeln!(page.out, "  {holder}{}: {} = {}", value.container, value.path, value.set)?;
        writeln!(page.out, "    before: {}", value.was.as_deref().unwrap_or("nothing; it was added"))?;
        if let Some(source) = describe_derivation_and_delivery(value) {
            writeln!(page.out, "    from:   {source}")?;
        }
        // The JSON output keeps the status `holds`; only the text shows `still in effect`.
        let now = if value.holds { value.now.replacen("holds", "still in effect", 1) } else { value.now.clone() };
        writeln!(page.out, "    now:    {now}")?;
    }
    Ok(())
}

/// Describes how a directive's value was derived and where it was written; `None` if the value has no delivery.
fn describe_derivation_and_delivery(value: &MarkedValue) -> Option<String> {
    let delivery = match value.via.as_deref()?.split_once(':') {
        Some(("env", name)) => format!("the environment variable {name}"),
        Some(("overlay", place)) => format!("the file {}", place.replacen(':', "/", 1)),
        _ if value.via.as_deref() == Some("script") => "the server's command in the inline script".to_owned(),
        _ if value.via.as_deref() == Some("args") => "the container's args".to_owned(),
        _ => format!("{}.{}", value.container, value.via.as_deref()?),
    };
    if value.limit.is_none() && value.derive.is_none() {
        return Some(format!("a rule's own value, through {delivery}"));
    }
    let limit = value.limit.as_deref().unwrap_or("an unknown limit");
    let derive = value.derive.as_deref().unwrap_or("an unknown derivation");
    let Some(percent) = size_as_percent_of_limit(&value.set, limit) else {
        return Some(format!("the limit {limit} by {derive}, added to {delivery}"));
    };
    // Only a derivation other than `ratio` is named, and without its ratio, which is only an upper bound there.
    let method = match derive.split(':').next() {
        Some("ratio") | None => String::new(),
        Some(name) => format!(" ({name})"),
    };
    Some(format!("{percent}% of the limit {limit}{method}, added to {delivery}"))
}

/// Returns a size such as `116mb` as a rounded percentage of a memory limit.
fn size_as_percent_of_limit(size: &str, limit: &str) -> Option<u64> {
    let bytes = Quantity::parse(&size.replace("mb", "Mi").replace("gb", "Gi")).ok()?.bytes()?;
    let limit = Quantity::parse(limit).ok()?.bytes()?;
    bytes.checked_mul(100)?.checked_add(limit / 2)?.checked_div(limit)
}
