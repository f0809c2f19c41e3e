//! Tests which directives are accepted, refused or uncertain for each image tag.

use crate::redis::loaded::{FileSeen, Files, Loaded, Start};
use crate::redis::{Server, load};

/// Images that may contain a release that `versions.txt` lacks: newer patches, moving tags and a private image.
const WITHOUT_TABLE: [&str; 8] = [
    "redis:8.2.10",
    "redis:8.8.3",
    "redis:8.2",
    "redis:8",
    "redis:7.4-alpine",
    "redis",
    "valkey/valkey:9.1",
    "registry.corp/team/redis:7.2.4",
];

/// A file system that has at most the file `/redis.conf`.
struct File<'a>(Option<&'a str>);

impl Files for File<'_> {
    fn read(&self, path: &str) -> FileSeen {
        match (path, self.0) {
            ("/redis.conf", Some(text)) => FileSeen::Text(text.as_bytes().to_vec()),
            _ => FileSeen::Missing,
        }
    }

    fn list(&self, _folder: &str) -> Option<Vec<String>> {
        Some(Vec::new())
    }
}

pub(super) fn load_server_config_from_args_and_redis_conf(
    server: &Server,
    args: &[&str],
    redis_conf: Option<&str>,
) -> Loaded {
    let args: Vec<Vec<u8>> = args.iter().map(|word| word.as_bytes().to_vec()).collect();
    load(&Start { server, argv0: "redis-server", args: &args, working_dir: "/", stdin: None, files: &File(redis_conf) })
}

fn load_config_for_image(image: &str, redis_conf: &'static str) -> Loaded {
    load_server_config_from_args_and_redis_conf(&Server::of_image(image), &["/redis.conf"], Some(redis_conf))
}

#[track_caller]
fn assert_config_has_no_problems(image: &str, redis_conf: &'static str) {
    let problems = load_config_for_image(image, redis_conf).problems;
    assert!(problems.is_empty(), "{image}: {problems:?}");
}

#[track_caller]
fn assert_config_has_certain_problem(image: &str, redis_conf: &'static str) {
    let problems = load_config_for_image(image, redis_conf).problems;
    assert!(problems.iter().any(|problem| problem.certain), "{image}: {problems:?}");
}

#[track_caller]
fn assert_config_has_only_uncertain_problems(image: &str, redis_conf: &'static str) {
    let problems = load_config_for_image(image, redis_conf).problems;
    assert!(!problems.is_empty() && problems.iter().all(|problem| !problem.certain), "{image}: {problems:?}");
}

#[test]
fn accepts_a_value_only_in_the_versions_that_have_it() {
    assert_config_has_no_problems("redis:7.2.4", "loglevel nothing");
    assert_config_has_no_problems("valkey/valkey:8.0.1", "loglevel nothing");
    assert_config_has_certain_problem("redis:7.0.15", "loglevel nothing");
    assert_config_has_only_uncertain_problems("redis:7", "loglevel nothing");
    assert_config_has_no_problems("registry.corp/team/redis:prod", "loglevel nothing");
    assert_config_has_no_problems("redis:8.6.3", "maxmemory-policy allkeys-lrm");
    assert_config_has_certain_problem("redis:8.2.3", "maxmemory-policy allkeys-lrm");
    assert_config_has_certain_problem("valkey/valkey:9.1.2", "maxmemory-policy allkeys-lrm");
    assert_config_has_only_uncertain_problems("redis:8.4.0", "maxmemory-policy allkeys-lrm");
    assert_config_has_no_problems("redis:8.6.0", "maxmemory-policy allkeys-lrm");
    assert_config_has_no_problems("redis:8.6", "maxmemory-policy allkeys-lrm");
    assert_config_has_no_problems("valkey/valkey:8.1.1", "repl-diskless-load flush-before-load");
    assert_config_has_certain_problem("redis:7.2.4", "repl-diskless-load flush-before-load");
    assert_config_has_no_problems("valkey/valkey:9.0.0", "io-threads 200");
    assert_config_has_certain_problem("valkey/valkey:8.0.1", "io-threads 200");
    assert_config_has_certain_problem("redis:8.6.3", "io-threads 200");
}

#[test]
fn a_name_is_known_to_the_versions_that_have_it() {
    assert_config_has_certain_problem("redis:7.0.15", "set-max-listpack-entries 128");
    assert_config_has_no_problems("redis:8.2.1", "set-max-listpack-entries 128");
    assert_config_has_no_problems("bitnami/redis:7.2.4-debian-12-r9", "set-max-listpack-entries 128");
    assert_config_has_certain_problem("redis:6.2.14-alpine", "hash-max-listpack-entries 128");
    assert_config_has_no_problems("valkey/valkey:8.0.1", "primaryauth x");
    assert_config_has_certain_problem("redis:8.6.3", "primaryauth x");
    assert_config_has_no_problems(
        "eqalpha/keydb:x86_64_v6.3.4",
        "server-threads 4\nactive-replica yes\nmulti-master yes",
    );
    assert_config_has_certain_problem("eqalpha/keydb:x86_64_v6.3.4", "appenddirname aof");
    // The result is uncertain for Redis 7.2.11, because a patch release may backport a directive: 8.0.6 has this
    // directive, and other minor versions got it too.
    assert_config_has_only_uncertain_problems("redis:7.2.11", "lua-enable-deprecated-api yes");
    assert_config_has_certain_problem("redis:7.2.4", "maxmemmory 100mb");
}

#[test]
fn accepts_the_recorded_directives_of_the_newest_release() {
    assert_config_has_no_problems("redis:8.8.0", "slowlog-entry-max-argc 64");
    assert_config_has_certain_problem("redis:8.6.3", "slowlog-entry-max-argc 64");
    assert_config_has_only_uncertain_problems("redis:8.6", "slowlog-entry-max-argc 64");
    assert_config_has_no_problems("redis:8.8.0", "notify-keyspace-events KSTIVa");
    assert_config_has_no_problems("redis:8.8.0", "cluster-announce-ip redis.example.com");
    assert_config_has_no_problems("redis:8.8.0", "io-threads-do-reads yes");
    assert_config_has_certain_problem("redis:8.8", "maxmemory 512Mi");
}

#[test]
fn problems_are_uncertain_for_unknown_versions() {
    for image in ["redis:5.0.14", "redis:6.0.20", "redis:9.0", "redis:10.1-alpine", "valkey/valkey:10"] {
        assert_config_has_only_uncertain_problems(image, "maxmemory 512Mi");
        assert_config_has_only_uncertain_problems(image, "maxmemory: 350mb");
        assert_config_has_only_uncertain_problems(image, "requirepass \"x");
        assert_config_has_no_problems(image, "maxmemory 512mb");
    }
}

#[test]
fn refuses_for_any_image_a_line_that_every_version_refuses() {
    for image in ["registry.corp/team/redis:prod", "mine/base", "redis", "redis:7.4", "valkey/valkey", "eqalpha/keydb"]
    {
        assert_config_has_certain_problem(image, "maxmemory 512Mi");
        assert_config_has_certain_problem(image, "maxmemory: 350mb");
        assert_config_has_certain_problem(image, "maxmemory=350mb");
        assert_config_has_certain_problem(image, "maxmemory 350mb # of 512");
        assert_config_has_certain_problem(image, "appendonly on");
        assert_config_has_certain_problem(image, "rename-command CONFIG \"\"\nrename-command CONFIG x");
    }
    assert_config_has_only_uncertain_problems("registry.corp/team/redis:prod", "maxmemmory 100mb");
}

#[test]
fn refuses_an_unknown_name_or_value_only_for_a_listed_or_superseded_release() {
    for line in [
        "a-directive-of-tomorrow no",
        "rdbcompression zstd",
        "appendfsync everysec 2",
        "maxmemory 75%",
        "timeout auto",
        "rename-command GET a b",
        "maxmemory-policy allkeys-newer",
        "shutdown-on-sigterm nosave newer",
        "active-defrag-cycle-max 100",
        "client-output-buffer-limit newer 0 0 0",
    ] {
        for image in ["redis:8.2.3", "redis:7.2.4-alpine", "redis:7.0", "bitnami/redis:7.4.1", "valkey/valkey:8.0.1"] {
            assert_config_has_certain_problem(image, line);
        }
        for image in WITHOUT_TABLE {
            let has_wrong_form =
                ["rdbcompression zstd", "appendfsync everysec 2", "maxmemory 75%", "timeout auto"].contains(&line);
            if has_wrong_form && ["redis:8.2.10", "redis:8.2", "redis:7.4-alpine"].contains(&image) {
                assert_config_has_certain_problem(image, line);
            } else {
                assert_config_has_only_uncertain_problems(image, line);
            }
        }
    }
    assert_config_has_certain_problem("valkey/valkey:9.1.2", "notify-keyspace-events KEQ");
    assert_config_has_only_uncertain_problems("valkey/valkey:9.1", "notify-keyspace-events KEQ");
}

#[test]
fn refuses_a_malformed_line_even_for_an_unlisted_release() {
    for image in WITHOUT_TABLE {
        for line in [
            "maxmemory 512Mi",
            "appendonly true",
            "maxmemory: 1gb",
            "maxmemory-policy",
            "maxmemory-policy \"\"",
            "maxmemory-policy allkeys-lru;",
            "maxmemory-policy allkeys-lru # a cache",
            "active-defrag-cycle-max 1e+01",
            "port 70000",
            "a-newer-name 1\nmaxmemory 512Mi",
        ] {
            assert_config_has_certain_problem(image, line);
        }
    }
    // The malformed value `1Ki` is refused for certain, although only some of the releases that `redis:7` may refer to
    // know this directive.
    assert_config_has_certain_problem("redis:7", "set-max-listpack-entries 1Ki");
}

#[test]
fn accepts_an_added_directive_if_the_tag_is_new_enough() {
    const WAIVER: &str = "cluster-bus-port-protected-mode no";
    for image in ["redis:8.2.10", "redis:8.8.3-alpine", "redis:8.10.2", "redis:8.12", "redis:9"] {
        assert_config_has_no_problems(image, WAIVER);
    }
    for image in ["redis:8.2.9", "redis:8.4.6", "redis:8.10", "redis:8", "redis", "valkey/valkey:9.2.0"] {
        assert_config_has_only_uncertain_problems(image, WAIVER);
    }
    assert_config_has_certain_problem("redis:8.8.0", WAIVER);
    for line in ["rdbcompression lz4", "cluster-replica-no-failover if-empty", "cluster-slave-no-failover IF-EMPTY"] {
        assert_config_has_no_problems("valkey/valkey:9.2", line);
        assert_config_has_certain_problem("valkey/valkey:9.1.2", line);
        for image in ["valkey/valkey:9", "valkey/valkey", "bitnami/valkey:latest", "registry.corp/valkey:9.2.2"] {
            assert_config_has_only_uncertain_problems(image, line);
        }
    }
}

#[test]
fn a_conflict_is_uncertain_if_the_tag_may_be_a_newer_release() {
    const LINES: &str = "cluster-enabled yes\nreplicaof 10.0.0.1 6379";
    assert_config_has_certain_problem("redis:7.4", LINES);
    assert_config_has_certain_problem("redis:8.8.0", LINES);
    assert_config_has_only_uncertain_problems("redis:8", LINES);
    assert_config_has_certain_problem("redis:8.8.0", "requirepass \"a\"b");
    assert_config_has_only_uncertain_problems("redis:8", "requirepass \"a\"b");
}

#[test]
fn valkey_accepts_acl_rules_for_databases() {
    for line in ["user a on alldbs", "user a on db=1", "user a on resetdbs db=0,1"] {
        assert_config_has_no_problems("valkey/valkey:9.1.0", line);
        assert_config_has_no_problems("valkey/valkey:9", line);
        assert_config_has_only_uncertain_problems("valkey/valkey:9.0.0", line);
        assert_config_has_only_uncertain_problems("redis:8.8.0", line);
    }
    assert_config_has_only_uncertain_problems("valkey/valkey:9.1.0", "user a on db=one");
}

#[test]
fn accepts_the_directives_of_loaded_modules() {
    assert_config_has_no_problems("redis:8.2.1", "search-threads 4\nts-retention-policy 0\nbf-error-rate 0.01");
    assert_config_has_only_uncertain_problems("bitnami/redis:8.2.1", "search-threads 4");
    assert_config_has_certain_problem("redis:7.4.1", "search-threads 4");
    assert_config_has_certain_problem("valkey/valkey:9.1.2", "search-threads 4");
    assert_config_has_certain_problem("redis:8.2.3", "foo-bar 1");
    assert_config_has_only_uncertain_problems("redis:8.2.3", "foo-bar 1\nloadmodule /modules/foo.so");
    assert_config_has_certain_problem("redis:7.4.1", "foo-bar 1\nloadmodule /modules/foo.so");
    let bypassed = Server::of_image("redis:8.2.1").without_entrypoint();
    let problems =
        load_server_config_from_args_and_redis_conf(&bypassed, &["/redis.conf"], Some("search-threads 4")).problems;
    assert!(problems.iter().all(|problem| !problem.certain) && !problems.is_empty());
}

#[test]
fn options_of_one_word_are_refused_by_the_versions_that_do_not_split_them() {
    let words = ["--maxmemory 256mb", "--maxmemory-policy volatile-lru", "--save", ""];
    let is_refused = |image: &str| {
        load_server_config_from_args_and_redis_conf(&Server::of_image(image), &words, None)
            .problems
            .iter()
            .any(|problem| problem.certain)
    };
    for image in ["redis:7.0.1", "redis:7.0.2", "redis:7.0.2-alpine3.16"] {
        assert!(is_refused(image), "{image}");
    }
    for image in [
        "redis:6.2.14",
        "redis:7.0.0",
        "redis:7.0.3",
        "redis:7.0",
        "redis:7.4.1",
        "valkey/valkey:8",
        "redis",
        "x/redis",
    ] {
        let loaded = load_server_config_from_args_and_redis_conf(&Server::of_image(image), &words, None);
        assert!(!loaded.problems.iter().any(|problem| problem.certain), "{image}: {:?}", loaded.problems);
        assert_eq!(loaded.setting("maxmemory").unwrap().0, "256mb", "{image}");
    }
    let last =
        load_server_config_from_args_and_redis_conf(&Server::of_image("redis:7.0.2"), &["--maxmemory 256mb"], None);
    assert!(last.problems.is_empty());
}
