//! The events that disturb the webhook, and a record of when they did.

use std::sync::Mutex;
use std::thread;
use std::time::{Duration, Instant};

use crate::installation::Installation;

/// Either policy is right for this long after a change.
const POLICY_DELAY: Duration = Duration::from_secs(5);
const RATIO_POLICY: &str = "\
apiVersion: plimsoll.dev/v1alpha1
kind: RedisPolicy
metadata: {name: soak}
spec: {extends: bounded, maxmemory: {derive: ratio}}
";

/// The events of an hour, each with its minute. A shorter run has them all, closer together.
const SCHEDULE: [(u32, Event); 15] = [
    (2, Event::ChangePolicy),
    (5, Event::KillReplica),
    (8, Event::RequestRenewal),
    (12, Event::ChangePolicy),
    (15, Event::KillReplica),
    (22, Event::ChangePolicy),
    (25, Event::KillReplica),
    (28, Event::ConfirmRenewal),
    (32, Event::ChangePolicy),
    (35, Event::KillReplica),
    (38, Event::RestartApiServer),
    (45, Event::KillReplica),
    (52, Event::ChangePolicy),
    (55, Event::KillReplica),
    (57, Event::ChangePolicy),
];

#[derive(Clone, Copy)]
enum Event {
    ChangePolicy,
    KillReplica,
    RequestRenewal,
    ConfirmRenewal,
    RestartApiServer,
}

/// The way in which the policy in force derives maxmemory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Policy {
    /// There is no RedisPolicy, so the profile `bounded` applies.
    #[default]
    Resilient,
    Ratio,
}

/// The part that was down during a write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outage {
    ApiServer,
    /// A replica was dead, and still an endpoint.
    Replica,
}

/// The last time that an event was under way.
#[derive(Default)]
enum Window {
    #[default]
    Never,
    Open,
    Until(Instant),
}

impl Window {
    fn reaches(&self, time: Instant) -> bool {
        match self {
            Self::Never => false,
            Self::Open => true,
            Self::Until(end) => time <= *end,
        }
    }
}

/// The state of the events, by which an answer is judged.
#[derive(Default)]
pub(crate) struct Timeline {
    policy: Policy,
    policy_change: Window,
    api_server_down: Window,
    replica_down: Window,
    /// The events that no row has shown yet.
    pub(crate) unreported: Vec<&'static str>,
}

impl Timeline {
    /// Lists the policies that may have judged a write that began at this time.
    pub(crate) fn policies_since(&self, began: Instant) -> Vec<Policy> {
        if self.policy_change.reaches(began) { vec![Policy::Resilient, Policy::Ratio] } else { vec![self.policy] }
    }

    pub(crate) fn outage_since(&self, began: Instant) -> Option<Outage> {
        if self.api_server_down.reaches(began) {
            Some(Outage::ApiServer)
        } else if self.replica_down.reaches(began) {
            Some(Outage::Replica)
        } else {
            None
        }
    }
}

/// Causes the events one after the other, and returns when the run is over. A run of more than an hour repeats them.
pub(crate) fn run(installation: &mut Installation, timeline: &Mutex<Timeline>, length: Duration) {
    let began = Instant::now();
    let cycle = length.min(Duration::from_hours(1));
    let mut cycle_start = Duration::ZERO;
    while cycle_start < length {
        for (minute, event) in SCHEDULE {
            let due = cycle_start + cycle * minute / 60;
            if due < length {
                thread::sleep(due.saturating_sub(began.elapsed()));
                let name = cause(event, installation, timeline);
                timeline.lock().unwrap().unreported.push(name);
            }
        }
        cycle_start += cycle;
    }
    thread::sleep(length.saturating_sub(began.elapsed()));
}

/// Returns the event's name in the table.
fn cause(event: Event, installation: &mut Installation, timeline: &Mutex<Timeline>) -> &'static str {
    match event {
        Event::ChangePolicy => {
            change_policy(installation, timeline);
            "policy changed"
        }
        Event::KillReplica => {
            timeline.lock().unwrap().replica_down = Window::Open;
            installation.kill_replica();
            timeline.lock().unwrap().replica_down = Window::Until(Instant::now());
            installation.restart_replica();
            "replica killed"
        }
        Event::RequestRenewal => {
            installation.request_renewal();
            "renewal requested"
        }
        Event::ConfirmRenewal => {
            installation.await_renewal();
            "renewal confirmed"
        }
        Event::RestartApiServer => {
            timeline.lock().unwrap().api_server_down = Window::Open;
            installation.cluster.restart_apiserver();
            timeline.lock().unwrap().api_server_down = Window::Until(Instant::now());
            "API server restarted"
        }
    }
}

fn change_policy(installation: &Installation, timeline: &Mutex<Timeline>) {
    timeline.lock().unwrap().policy_change = Window::Open;
    let old = timeline.lock().unwrap().policy;
    let (verb, new) = match old {
        Policy::Resilient => ("create", Policy::Ratio),
        Policy::Ratio => ("delete", Policy::Resilient),
    };
    installation.cluster.kubectl(&[verb, "-f", "-"], RATIO_POLICY).done();
    let mut timeline = timeline.lock().unwrap();
    timeline.policy = new;
    timeline.policy_change = Window::Until(Instant::now() + POLICY_DELAY);
}
