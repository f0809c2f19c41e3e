use jiff::Timestamp;

use super::{Earlier, FieldValue, Measured, Occasion, Ownership, Running, ServerFacts, choose, pace, refit_kept_field};
use crate::purpose::Purpose;

/// The facts, and the value in MiB with its source and the reasons against it. The limit of 1024 derives 768.
const TABLE: [(&str, &str); 46] = [
    ("fix", "768 Derived"),
    ("no-limit", ""),
    ("fix running", "768 Derived MayHoldData"),
    ("fix old-volume", "768 Derived OldVolume"),
    ("fix old-volume running", "768 Derived MayHoldData"),
    ("fix measured running", "768 Derived BelowData"),
    ("fix measured misspelt", "768 Derived MisspeltPurpose"),
    ("fix previous", "768 Derived"),
    ("fix previous misspelt", "800 Previous"),
    ("fix previous running", "768 Derived MayHoldData"),
    ("fix previous running rollback", "600 Rollback"),
    ("fix previous running ran-without", "768 Derived RollbackRanWithout MayHoldData"),
    ("fix deleted", "768 Derived"),
    ("fix deleted measured misspelt", "800 Previous"),
    ("fix rollback measured queue", "600 Rollback WouldEvict"),
    ("fix queue ran-without opted-out", "768 Derived OptedOut RollbackRanWithout WouldEvict"),
    ("no-limit adopted running", "238 Adopted"),
    ("no-limit adopted measured", "238 Adopted BelowData"),
    ("no-limit adopted rollback", "600 Rollback"),
    ("previous", ""),
    ("owned", "800 Owned"),
    ("owned shrunk", "384 Derived"),
    ("owned rollback", "600 Rollback"),
    ("waiting", ""),
    ("waiting previous grown", "1536 Previous"),
    ("unread owned grown adopted", "800 Owned"),
    ("unread owned override", "768 Derived"),
    ("unread-flags owned grown", "1536 Derived"),
    ("unread adopted", "238 Adopted"),
    ("unread adopted waiting", ""),
    ("unread adopted previous ran-without", "238 Adopted RollbackRanWithout OwnerHadOne"),
    ("config-map owned grown", "1536 Derived"),
    ("kept-line owned grown", "800 Owned"),
    ("empty-pod owned shrunk", "384 Derived"),
    ("loading-pod owned shrunk resilient", "384 Owned"),
    ("loading-pod owned grown", "1536 Owned"),
    ("template-pod owned grown", ""),
    ("template-pod owned shrunk", "384 Derived"),
    ("operator-pod", "768 Derived"),
    ("operator-pod shrunk adopted", "500 Resource"),
    ("outdated-pod shrunk", "384 Derived"),
    ("unlimited-pod adopted", ""),
    ("bare-pod adopted", "238 Adopted"),
    ("bounded-pod adopted", ""),
    ("adopted-pod adopted", "238 Adopted"),
    ("adopted-pod adopted owned", ""),
];

fn add_fact(server: &mut ServerFacts, fact: &str) {
    let earlier = |mib: u64| Some(Earlier { bytes: mib << 20, limit: Some(1024 << 20), formula: None });
    let (is_outdated, has_operators_value) = (fact == "outdated-pod", fact == "bounded-pod");
    let operator_pod = |in_resource| Occasion::OperatorPod { in_resource, is_outdated, has_operators_value };
    match fact {
        "fix" => server.occasion = Occasion::Fix { proposed: server.derived },
        "no-limit" => *server = ServerFacts { occasion: Occasion::Fix { proposed: None }, ..ServerFacts::default() },
        "unread" | "unread-flags" => server.occasion = Occasion::Unread { has_later_flags: fact != "unread" },
        "config-map" | "kept-line" => server.occasion = Occasion::ConfigMap { keeps: fact == "kept-line" },
        "empty-pod" | "loading-pod" | "template-pod" => {
            let (has_template_limit, may_load_data) = (fact == "template-pod", fact == "loading-pod");
            server.occasion = Occasion::ResizedPod { has_template_limit, may_load_data, requested: 0, in_template: 0 };
        }
        "operator-pod" | "outdated-pod" => server.occasion = operator_pod(Some(500 << 20)),
        "unlimited-pod" => server.occasion = operator_pod(Some(0)),
        "bare-pod" | "bounded-pod" => server.occasion = operator_pod(None),
        "adopted-pod" => server.occasion = Occasion::AdoptedPod { follows_limit: false },
        "shrunk" => (server.limit, server.derived) = (Some(512 << 20), Some(384 << 20)),
        "grown" => (server.limit, server.derived) = (Some(2048 << 20), Some(1536 << 20)),
        "resilient" => server.derived = Some(238 << 20),
        "override" => server.derivation.override_ = true,
        "adopted" => server.adopted = Some(238 << 20),
        "owned" => (server.past.ownership, server.past.marked) = (Ownership::Owned, earlier(800)),
        "waiting" => server.past.ownership = Ownership::Waiting,
        "rollback" => server.past.rollback = earlier(600),
        "previous" => server.past.previous = earlier(800),
        "deleted" => server.past.deleted = earlier(800),
        "misspelt" => server.risks.is_purpose_misspelt = true,
        "measured" => server.risks.measured = Some(Measured { bytes: 900 << 20, time: Timestamp::UNIX_EPOCH }),
        "running" => server.risks.may_hold_data = true,
        "old-volume" => server.risks.may_evict_old_keys = true,
        "opted-out" => server.vetoes.is_opted_out = true,
        "ran-without" => server.vetoes.rollback_ran_without = true,
        "queue" => server.vetoes.would_evict = Some(Purpose::Queue),
        _ => panic!("{fact} is no fact"),
    }
}

#[test]
fn the_first_reason_that_applies_decides() {
    for (facts, expected) in TABLE {
        let mut server = ServerFacts { limit: Some(1024 << 20), derived: Some(768 << 20), ..ServerFacts::default() };
        for fact in facts.split(' ') {
            add_fact(&mut server, fact);
        }
        let choice = choose(&server);
        let mut words = Vec::from_iter(choice.value.map(|value| format!("{} {:?}", value.bytes >> 20, value.source)));
        for reason in choice.reasons {
            words.push(format!("{reason:?}").split('(').next().unwrap().to_owned());
        }
        assert_eq!(words.join(" "), expected, "{facts}");
    }
}

#[test]
fn running_servers_get_the_nearest_safe_value() {
    let value = |bytes| FieldValue { bytes, derived: None };
    let running = || Running { value: value(400), is_owned: true, ..Running::default() };
    for (wanted, running, paced, kept) in [
        (200, running(), 400, None),
        (200, Running { may_lower: true, ..running() }, 200, Some(200)),
        (200, Running { earlier: Some(200), is_owned: false, ..running() }, 200, None),
        (800, running(), 400, None),
        (800, Running { derived: Some(value(600)), ..running() }, 600, None),
        (800, Running { earlier: Some(700), ..running() }, 700, None),
        (800, Running { earlier: Some(800), ..running() }, 800, Some(800)),
        (800, Running { earlier: Some(800), ceiling: Some(value(500)), ..running() }, 500, Some(500)),
    ] {
        assert_eq!(pace(value(wanted), &running).bytes, paced);
        assert_eq!(refit_kept_field(&[value(wanted)], &running).map(|value| value.bytes), kept);
    }
}
