//! Finds the probe that ended a container's run, from the kubelet's Events. A probe also fails because its container
//! has ended, so only earlier failures count.

use std::cmp::Reverse;

use super::event::Event;
use super::evidence::OutageEvidence;
use crate::audit::pods::PodState;
use crate::report::FailedProbe;
use crate::rules::ProbeSymptom;
use crate::workload::{Container, Probe};

/// The phrases with which the kubelet, or a script, says that a probe got no answer. They are in lower case.
const TIMEOUT_PHRASES: [&str; 4] = ["timed out", "i/o timeout", "deadline exceeded", "timeout exceeded"];
/// The longest run, in seconds, in which a refused connection suggests a server that had not started yet.
const START_SECONDS: i64 = 2 * 60;

/// The run of a container that an incident is about. Times are in Unix seconds.
#[derive(Clone, Copy)]
pub(in crate::audit) struct FailedRun<'a> {
    pub(in crate::audit) pod: &'a PodState,
    pub(in crate::audit) container: &'a Container,
    /// The earliest time at which an Event can explain the incident.
    pub(in crate::audit) since: i64,
    /// The end of the run; `i64::MAX` if it goes on, or if its end is unknown.
    pub(in crate::audit) end: i64,
    /// The length of the run.
    pub(in crate::audit) seconds: Option<i64>,
    pub(in crate::audit) is_looping: bool,
}

impl FailedRun<'_> {
    /// Lists the raw messages of the Pod's Events that began before the run ended, the latest first.
    pub(in crate::audit) fn list_event_messages<'e>(&self, evidence: &'e OutageEvidence) -> Vec<&'e str> {
        let mut events = evidence.list_events_of_pod(self.pod, self.since);
        events.retain(|event| event.first_seen.as_second() <= self.end);
        events.into_iter().map(|event| event.message.as_str()).collect()
    }

    /// Finds the probe for which the kubelet killed the container, or which failed often enough for that.
    pub(in crate::audit) fn find_failed_probe(&self, evidence: &OutageEvidence) -> Option<FailedProbe> {
        let mut events = evidence.list_events_of_pod(self.pod, self.since);
        events.retain(|event| event.may_be_about_container(&self.container.name) && self.includes(event));
        let probes = &self.container.probes;
        let liveness = self.judge_probe(&events, "livenessProbe", probes.liveness.as_ref());
        liveness.or_else(|| self.judge_probe(&events, "startupProbe", probes.startup.as_ref()))
    }

    /// Returns true if the Event happened during this run. In a loop, the kubelet drops most Events and merges the
    /// others, so those of earlier runs count too.
    fn includes(&self, event: &Event) -> bool {
        let (first, last) = (event.first_seen.as_second(), event.last_seen.as_second());
        if self.is_looping {
            return first <= self.end;
        }
        let start = self.seconds.map_or(self.since, |seconds| self.since.max(self.end.saturating_sub(seconds)));
        [first, last].iter().any(|time| (start..=self.end).contains(time))
    }

    fn judge_probe(&self, events: &[&Event], field: &'static str, probe: Option<&Probe>) -> Option<FailedProbe> {
        let kind = field.trim_end_matches("Probe");
        let kill = format!("container {} failed {kind} probe", self.container.name);
        let failure = format!("{kind} probe failed:");
        let (mut is_killed, mut failures, mut symptoms) = (false, 0_i64, Vec::new());
        for event in events {
            let text = event.message.to_ascii_lowercase();
            is_killed |= text.starts_with(&kill);
            let Some((_, output)) = text.split_once(&failure) else { continue };
            let last = event.last_seen.as_second();
            let count = event.count.map_or(i64::MAX, |count| count.saturating_sub(i64::from(last > self.end)));
            failures = failures.saturating_add(count);
            symptoms.push((Reverse(last.min(self.end)), self.classify_output(output)));
        }
        if !is_killed && failures < probe.map_or(1, |probe| probe.failure_threshold.max(1)) {
            return None;
        }
        // A server that loads also refuses connections at its start, and may be slow to answer.
        let latest = symptoms.iter().min_by_key(|(time, symptom)| (*symptom != Some(ProbeSymptom::Loading), *time));
        Some(FailedProbe { field, symptom: latest.and_then(|(_, symptom)| *symptom) })
    }

    /// Classifies a probe's output, which is in lower case; `None` if it shows nothing, as after `grep -q`.
    fn classify_output(&self, output: &str) -> Option<ProbeSymptom> {
        // This comes first, since the kubelet then quotes the command, which may name any answer.
        if TIMEOUT_PHRASES.iter().any(|phrase| output.contains(phrase)) {
            Some(ProbeSymptom::TimedOut)
        } else if output.split(|letter: char| !letter.is_ascii_alphabetic()).any(|word| word == "loading") {
            Some(ProbeSymptom::Loading)
        } else if output.contains("connection refused") && self.seconds.is_some_and(|seconds| seconds <= START_SECONDS)
        {
            Some(ProbeSymptom::NotStarted)
        } else if output.lines().map(str::trim).all(|line| line.is_empty() || line.starts_with("warning:")) {
            None
        } else {
            Some(ProbeSymptom::Other)
        }
    }
}
