//! Bounds running servers through their files, and counts their restarts and keys while clients write.

use std::collections::BTreeSet;
use std::sync::PoisonError;

use super::shop::Shop;
use crate::node::rehearsals::find_programs;
use crate::node::{BUSY, Node};
use crate::support::left_out::left_out;

/// Returns the command in backticks that has these words.
#[track_caller]
fn find_command<'a>(printed: &'a str, words: &str) -> &'a str {
    printed.split('`').find(|part| part.contains(words)).unwrap_or_else(|| panic!("no `{words}` in {printed}"))
}

#[test]
fn fix_restarts_each_server_once_and_loses_no_write() {
    let programs = match find_programs() {
        Ok(programs) => programs,
        Err(why) => return left_out("fix_restarts_each_server_once_and_loses_no_write", &format!("no node ({why})")),
    };
    let _busy = BUSY.read().unwrap_or_else(PoisonError::into_inner);
    let node = Node::start_with("fixed", &programs);
    let shop = Shop::open(&node, &["jobs", "baskets"]);
    let mut runs = BTreeSet::new();
    let mut run_and_deploy = |command: &str, restarts: usize| {
        let printed = shop.shell(command).done();
        shop.deploy();
        runs.extend(shop.await_servers().into_values().map(|info| info["run_id"].clone()));
        shop.names.iter().for_each(|name| shop.assert_lost_nothing(name));
        assert_eq!(runs.len() - shop.names.len(), restarts, "restarts after {command}: {printed}");
        printed
    };
    run_and_deploy("plimsoll fix . --workload baskets; test $? = 1", 0);
    let printed = run_and_deploy("plimsoll fix . --suggested", 0);

    run_and_deploy(find_command(&printed, "--workload jobs"), 1);
    shop.shell(&format!("{} -n shop", find_command(&printed, "patch deployment baskets"))).done();
    run_and_deploy(find_command(&printed, "--workload baskets"), 2);
    run_and_deploy("plimsoll fix . --suggested", 2);
    assert!(shop.await_servers().values().all(|info| info["maxmemory_human"] == "116.00M"));

    super::mixed::assert_one_run_reaches_every_server(&shop);
}
