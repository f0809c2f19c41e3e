//! The profile of plimsoll.toml in `try`, `audit` and `adopt`.

use crate::support::repository::{REDIS, Repository};

const SETTINGS: &str = "profile = 'production'\n";
const FLAGS: &str = "--profile production";

fn with_settings(settings: &str) -> Repository {
    Repository::new(&[("redis.yaml", &REDIS.replace(", --maxmemory, 192mb", "")), ("plimsoll.toml", settings)])
}

#[test]
fn try_follows_the_profile_of_the_file() {
    for (settings, options, maxmemory) in
        [(SETTINGS, "", "192mb"), (SETTINGS, "--no-config", "152mb"), (SETTINGS, "--profile bounded", "152mb")]
    {
        let out = with_settings(settings).plimsoll(&format!("try redis.yaml {options}")).out;
        assert!(out.contains(maxmemory), "{settings}{options}: {out}");
        assert!(out.lines().any(|line| line.starts_with("  plimsoll check") && line.contains(options)), "{out}");
    }
    assert!(with_settings(SETTINGS).plimsoll("try").out.contains("(profile bounded)"));
}

#[test]
fn audit_follows_the_profile_of_the_file() {
    let findings = |settings: &str, options: &str| {
        let audit = with_settings(settings).plimsoll(&format!("audit --from-dump redis.yaml -o json {options}"));
        audit.json()["findings"].take()
    };
    assert_ne!(findings("", FLAGS), findings("", ""));
    for (settings, options, same_as) in [
        (SETTINGS, "", FLAGS),
        (&format!("{SETTINGS}policy = ['gone.yaml']\n[[ignore]]\nrule = '*'\nreason = 'a'"), "", FLAGS),
        (SETTINGS, "--profile bounded", ""),
        (SETTINGS, "--no-config", ""),
        ("no TOML", "", ""),
    ] {
        assert_eq!(findings(settings, options), findings("", same_as), "{settings} {options}");
    }
}

#[test]
fn suggested_commands_keep_the_options_that_override_the_file() {
    for options in ["--no-config", "--profile bounded"] {
        let out = with_settings(SETTINGS).plimsoll(&format!("audit --from-dump redis.yaml {options}")).out;
        assert!(out.split_once("Next steps").unwrap().1.contains(options), "{out}");
    }
}

#[test]
fn audit_and_adopt_say_that_they_ignore_a_broken_file() {
    for command in ["audit --from-dump redis.yaml", "adopt --kubeconfig absent"] {
        let err = with_settings("profile = 4").plimsoll(command).err;
        assert!(err.contains("plimsoll.toml:1:11: ") && err.contains("this run ignores the file"), "{err}");
    }
}

#[test]
fn size_follows_the_profile_of_the_file() {
    for (settings, options, limit) in
        [(SETTINGS, "", "8Gi"), (SETTINGS, " --no-config", "10Gi"), (SETTINGS, " --profile bounded", "10Gi")]
    {
        let answer =
            with_settings(settings).plimsoll(&format!("size --data 6Gi --purpose cache --growth 0 -o json{options}"));
        assert_eq!(answer.json()["resources"]["limits"]["memory"], limit, "{settings}{options}");
        assert_eq!(answer.err.contains("using profile production (plimsoll.toml)"), limit == "8Gi", "{}", answer.err);
    }
    let wrong = with_settings("profile = 'resilent'").plimsoll("size --data 6Gi");
    assert!(wrong.code == 2 && wrong.err.contains("plimsoll.toml: unknown profile"), "{}", wrong.err);
}
