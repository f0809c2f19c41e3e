//! The arguments of `adopt` that are refused before any cluster is read.

use crate::support::command::plimsoll;

#[test]
fn apply_and_undo_need_a_terminal_or_yes() {
    for flags in [&["--apply"][..], &["--apply", "--now"], &["--undo"]] {
        let answer = plimsoll(&[&["adopt", "-A", "--kubeconfig", "absent"], flags].concat());
        assert_eq!(answer.code, 2);
        assert!(answer.err.contains("there is no terminal") && answer.err.contains("--yes"), "{}", answer.err);
    }
}

#[test]
fn invalid_arguments_exit_2_with_a_hint() {
    for (arguments, words) in [
        (&["adopt", "--now"][..], "--apply"),
        (&["adopt", "cache"], "write sts/NAME"),
        (&["adopt", "sts/cache", "-A"], "--all-namespaces"),
        (&["audit", "--live-secrets"], "--live"),
    ] {
        let answer = plimsoll(&[arguments, &["--kubeconfig", "absent"]].concat());
        assert_eq!(answer.code, 2);
        assert!(answer.err.contains(words), "{}", answer.err);
    }
}
