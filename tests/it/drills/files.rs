//! The repair of an append-only file, with the tools of the oldest and the newest servers. The node has only one image.

use std::fs;
use std::io::Write as _;
use std::process::Command;

use serde_json::json;

use super::{programs, restart_and_count, seed};
use crate::support::command::piped;
use crate::support::control_plane::{free_port, run};
use crate::support::redis::Redis;
use crate::support::statefulset::statefulset;

/// Runs the script of `kubectl debug` in the working directory.
const KUBECTL: &str =
    r#"kubectl() { [ "$1" = debug ] || return 0; while [ "$1" != -- ]; do shift; done; shift; "$@"; }"#;

#[test]
fn suggested_step_repairs_a_corrupt_aof_on_each_server_version() {
    for program in programs() {
        let first = Redis::start(&program, "appendonly yes\nappendfsync always");
        seed(&first, &[]);
        let folder = first.folder.clone();
        drop(first);
        let names = ["appendonly.aof", "appendonlydir/appendonly.aof.1.incr.aof"];
        let file = names.map(|name| folder.join(name)).into_iter().find(|file| file.exists()).unwrap();
        fs::File::options().append(true).open(file).unwrap().write_all(b"hush\r\n").unwrap();
        let mut start = Command::new(&program);
        start.args(["--appendonly", "yes", "--bind", "127.0.0.1", "--port", &free_port().to_string()]);
        let log = run(start.current_dir(&folder), "").stdout;

        let image = if program.with_file_name("valkey-server").exists() { "valkey/valkey:9.1.0" } else { "redis:7.4" };
        let set = statefulset("cart").namespace("shop").image(image).args(&["--appendonly", "yes"]);
        let mut pod = set.volume("data", "/data", json!({"emptyDir": {}})).build_pod();
        let exit = json!({"exitCode": 1, "message": log});
        let status = json!({"name": "redis", "restartCount": 5, "state": {"waiting": {"reason": "CrashLoopBackOff"}}, "lastState": {"terminated": exit}});
        pod["status"] = json!({"containerStatuses": [status]});
        let report = piped(&["audit", "-o", "json", "--from-dump", "-"], pod.to_string()).json();
        let step = report["audit"]["nextSteps"][0]["command"].as_str().unwrap();
        let mut shell = Command::new("sh");
        shell.args(["-c", &format!("{KUBECTL}; {step} && grep -rq hush damaged.*")]).current_dir(&folder);
        run(shell.env("PATH", format!("{}:/usr/bin:/bin", program.parent().unwrap().display())), "").done();

        let repaired = Redis::start(&program, &format!("appendonly yes\ndir {}", folder.display()));
        restart_and_count(&mut [repaired], &[]);
    }
}
