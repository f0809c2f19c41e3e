//! What a manager reads first: which Redis will die, and why.

use maud::{Markup, html};

use super::memory::explain;
use super::workload::Story;
use crate::report::page::counted;
use crate::report::saved::{Headroom, SavedReport};

/// More would hide the first ones; the list of all workloads has them in the same order.
const MAX_NAMED: usize = 10;

/// `3 of 12 workloads will be killed as their data grow`.
pub(super) fn headline(stories: &[Story]) -> String {
    let deadly = count_stories(stories, Headroom::is_deadly);
    let of = counted(stories.len(), "workload");
    let unknown = count_stories(stories, |headroom| headroom == Headroom::Unknown);
    match deadly {
        0 if stories.is_empty() => "no workload".to_owned(),
        0 if unknown > 0 => format!("for {unknown} of {of} this report can't tell whether the memory is enough"),
        0 => format!("none of {of} is known to be killed as its data grow"),
        1 => format!("1 of {of} will be killed as its data grow"),
        deadly => format!("{deadly} of {of} will be killed as their data grow"),
    }
}

fn count_stories(stories: &[Story], is_so: fn(Headroom) -> bool) -> usize {
    stories.iter().filter(|story| story.headroom.is_some_and(is_so)).count()
}

pub(super) fn overview(report: &SavedReport, stories: &[Story]) -> Markup {
    let deadly: Vec<(usize, &Story)> =
        stories.iter().enumerate().filter(|(_, story)| story.headroom.is_some_and(Headroom::is_deadly)).collect();
    let tight = count_stories(stories, |headroom| matches!(headroom, Headroom::Tight | Headroom::NoLimit));
    let tiles = [
        ("deadly", deadly.len(), "will be killed as their data grow"),
        ("tight", tight, "may lack room at their peak"),
        ("unknown", count_stories(stories, |headroom| headroom == Headroom::Unknown), "not known"),
        ("enough", count_stories(stories, |headroom| headroom == Headroom::Enough), "have room for their peak"),
        (
            "none",
            stories.iter().filter(|story| story.headroom.is_none()).count(),
            "run no server: Sentinels alone, or no replicas",
        ),
    ];
    let tiles = tiles.into_iter().filter(|(class, number, _)| *class != "none" || *number > 0);
    let by_severity = report.summary.by_severity;
    html! {
        section aria-labelledby="overview" {
            h2 #overview { (headline(stories)) }
            ul.tiles {
                @for (class, number, what) in tiles { li.(class) { strong { (number) } " " span { (what) } } }
            }
            @if !deadly.is_empty() {
                ol.deaths {
                    @for (index, story) in deadly.iter().take(MAX_NAMED) {
                        li {
                            a href=(format!("#w{index}")) { bdi { (story.workload.object) } }
                            @for server in story.workload.servers.iter().filter(|server| server.headroom().is_deadly()) {
                                " " (explain(server))
                            }
                        }
                    }
                }
                @if deadly.len() > MAX_NAMED {
                    p { "And " (deadly.len() - MAX_NAMED) " more: the first of the list below." }
                }
            }
            p {
                "Findings: " (by_severity.high) " high, " (by_severity.medium) " medium, " (by_severity.low) " low."
                @if report.summary.suppressed > 0 { " " (report.summary.suppressed) " more are suppressed." }
                @if report.summary.unknown > 0 { " " (counted(report.summary.unknown, "fact")) " could not be seen." }
            }
        }
    }
}
