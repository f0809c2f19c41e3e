//! What a newcomer reads first: the audit's first screen, `init`, and a run on the defaults.

use crate::support::command::plimsoll;
use crate::support::repository::Repository;
use crate::support::statefulset::statefulset;

const AUDIT: &str = "audit --from-dump tests/fixtures/readme/cluster.yaml -A";

fn audit(options: &str) -> String {
    plimsoll(&format!("{AUDIT} {options}").split_whitespace().collect::<Vec<_>>()).out
}

#[test]
fn first_screen_of_an_audit_names_the_worst_server_and_its_step() {
    let text = audit("");
    let screen: Vec<&str> = text.lines().take(24).collect();
    assert!(
        screen[0].ends_with("bounded for good.") && screen[2].starts_with("RISK") && screen[3].contains("sts/cart"),
        "{text}"
    );
    let step = screen.iter().position(|line| line.starts_with("  1. ")).expect(&text);
    assert!(screen[..step].contains(&"What has happened") && screen[step + 1].contains("sts/cart -n shop"), "{text}");
    let finding = "high    maxmemory-missing";
    assert!(!text.contains(finding), "{text}");
    for options in ["--all", "--details", "sessions", "sessions pages"] {
        assert!(audit(options).contains(finding), "{options}");
    }
}

#[test]
fn run_without_settings_is_judged_by_bounded_and_needs_no_init() {
    let repository = Repository::new(&[("redis.yaml", &statefulset("cart").build().to_string())]);
    for command in ["check .", "fix . --new --diff", "audit --from-dump redis.yaml", "try redis.yaml"] {
        let answer = repository.plimsoll(command);
        let said = answer.out + &answer.err;
        assert!(said.contains("profile bounded") && !said.contains("plimsoll init"), "{command}: {said}");
    }
}

#[test]
fn low_findings_fail_no_check() {
    let release = include_str!("../../../src/cli/try/release.yaml");
    let repository = Repository::new(&[("redis.yaml", release)]);
    repository.plimsoll("fix . --new --memory 1Gi");
    let checked = repository.check(".");
    assert_eq!((checked.code, repository.check(". --threshold low").code), (0, 12), "{}", checked.out);
}

#[test]
fn init_without_manifests_prints_only_the_steps_for_a_cluster() {
    let answer = Repository::new(&[("notes.txt", "")]).plimsoll("init --webhook");
    assert_eq!((answer.code, answer.err.as_str()), (0, ""));
    assert!(answer.out.contains("plimsoll audit -A\n"), "{}", answer.out);
    assert!(!answer.out.contains("check") && !answer.out.contains("plimsoll fix"), "{}", answer.out);
}
