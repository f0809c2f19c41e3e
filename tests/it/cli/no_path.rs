//! Without a path, the current folder is read at a terminal, and standard input elsewhere.

use crate::support::repository::{REDIS, Repository};
use crate::support::terminal::at_terminal;

const RULE: &str = "maxmemory-missing";

fn unbounded() -> Repository {
    Repository::new(&[("apps/redis.yaml", &REDIS.replace(", --maxmemory, 192mb", ""))])
}

#[test]
fn check_reads_the_folder_only_at_a_terminal() {
    let repository = unbounded();
    let screen = at_terminal(&repository, "check", b"");
    assert!(screen.code == 14 && screen.text.contains("./apps/redis.yaml:10"), "{}", screen.text);
    let in_script = repository.check("");
    assert!(in_script.code == 3 && in_script.err.contains("no Kubernetes object was given"), "{}", in_script.err);

    repository.write("other/redis.yaml", REDIS);
    repository.write("plimsoll.toml", "paths = ['other']\n");
    let screen = at_terminal(&repository, "check", b"");
    assert!(screen.text.contains("1 Redis workload") && !screen.text.contains(RULE), "{}", screen.text);
}

#[test]
fn fix_edits_the_folder_only_where_settings_apply() {
    let repository = unbounded();
    let refused = at_terminal(&repository, "fix", b"");
    assert!(refused.code == 2 && refused.text.contains("`plimsoll fix .`"), "{}", refused.text);
    assert!(at_terminal(&repository, "fix --new --diff", b"").text.contains("152mb"));
    assert_eq!(repository.places(".", RULE).len(), 1);

    repository.write("plimsoll.toml", "");
    assert_eq!(at_terminal(&repository, "fix --new", b"").code, 0);
    assert!(repository.places(".", RULE).is_empty());
}
