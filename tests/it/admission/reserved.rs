//! New servers whose maxmemory would hold little data.

use crate::support::api_in_memory::{ApiInMemory, Call};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{read_memory, statefulset};

const BACKLOG: [&str; 5] = ["--repl-backlog-size", "128mb", "--replicaof", "main", "6379"];

#[test]
fn server_is_refused_with_the_limit_that_it_needs() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    for (args, cause, limit) in [(&BACKLOG[..], "backlog", "576Mi"), (&["--databases", "200000"], "databases", "352Mi")]
    {
        let set = statefulset("cart").namespace("shop").args(args);
        let denial = api.admit(&set.clone().limit("256Mi").request("256Mi").build(), Call::default()).denial.unwrap();
        assert!(denial.contains(cause) && denial.contains(limit), "{denial}");
        let admitted = api.admit(&set.limit(limit).request(limit).build(), Call::default());
        assert!(admitted.denial.is_none() && !admitted.warnings.concat().contains(cause), "{admitted:?}");
    }
}

#[test]
fn lone_server_is_bounded_with_a_warning() {
    let api = ApiInMemory::new(TestSettings::recommended().policies());
    let set = statefulset("cart").namespace("shop").args(&BACKLOG[..2]).limit("256Mi").request("256Mi");
    let admitted = api.admit(&set.build(), Call::default());
    assert_eq!(read_memory(&admitted.object["spec"]["template"])[2], "116mb");
    assert!(admitted.warnings.concat().contains("takes up to 128mb of maxmemory"), "{admitted:?}");
}
