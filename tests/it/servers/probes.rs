//! Generated probes, judged by real servers, a real shell and `redis-cli`: the webhook refuses none that passes.

use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use plimsoll::engine::Hook;
use serde_json::{Value, json};

use super::live::servers_at_hand;
use crate::support::namespace::Namespace;
use crate::support::random::Random;
use crate::support::redis::{Redis, redis_cli};
use crate::support::statefulset::statefulset;

const RULE: &str = "probe-cannot-pass";
const CASES: usize = 800;
const PASSWORD: &str = "swordfish";

/// The scripts that demand a good reply from the call `CALL`.
const STRICT: [&str; 9] = [
    "CALL | grep -q PONG",
    "CALL 2>/dev/null | grep PONG >/dev/null",
    "[ \"$(CALL)\" = PONG ]",
    "r=$(CALL); if [ \"$r\" != PONG ]; then echo \"$r\"; exit 1; fi",
    "r=$(CALL) || exit 1; echo $r | grep -q PONG",
    "r=$(CALL); case \"$r\" in PONG) exit 0;; *) exit 1;; esac",
    "timeout 20 CALL | grep -Eq 'PONG|LOADING'",
    "set -e; CALL | grep -q PONG || exit 1",
    "if [ -n \"$PORT\" ]; then CALL | grep -q PONG; fi",
];

/// The scripts that accept some failure, or may skip the call.
const LENIENT: [&str; 20] = [
    "CALL",
    "CALL | grep -Eq 'PONG|NOAUTH'",
    "CALL | grep -Eq 'PONG|Authentication required'",
    "CALL | grep -qi -e pong -e auth",
    "CALL | grep -Eq 'PONG|.'",
    "CALL 2>&1 | grep -Eq 'PONG|refused|required'",
    "CALL | grep -q PONG || CALL | grep -q required",
    "CALL | sed s/.*required./PONG/ | grep -q PONG",
    "! CALL | grep -q PONG",
    "r=$(CALL); case \"$r\" in PONG|NO*) exit 0;; *) exit 1;; esac",
    "r=$(CALL); [ \"$r\" = PONG ] || [ -n \"$r\" ]",
    "r=$(CALL); [ -z \"$r\" ] || [ \"$r\" = PONG ]",
    "r=$(CALL); if [ -n \"$r\" ]; then exit 0; fi; [ \"$r\" = PONG ]",
    "if [ -z \"$PASSWORD\" ]; then CALL | grep -q PONG; fi",
    "[ -n \"$PASSWORD\" ] || CALL | grep -q PONG",
    "[ -z \"$STRICT\" ] || CALL | grep -q PONG",
    "if [ -f /no/such/file ]; then CALL | grep -q PONG || exit 1; fi",
    "check() { CALL | grep -q PONG || exit 1; }",
    "while false; do CALL | grep -q PONG || exit 1; done",
    "(CALL | grep -q PONG || exit 1); echo done",
];

/// The options that choose a port or socket. Each names one of the test's own, so no call goes to the default port.
const ADDRESSES: [&str; 9] = [
    "-p OPEN",
    "-p OPEN",
    "-p $PORT",
    "-h 127.0.0.1 -p \"${PORT:-CLOSED}\"",
    "-p CLOSED",
    "-h 127.0.0.1 -p CLOSED",
    "-s $SOCKET",
    "-p CLOSED ${SOCKET:+-s $SOCKET}",
    "-p CLOSED ${PORT:+-p $PORT}",
];

const LOGINS: [&str; 6] = ["", "", "", "-e", "-a \"$PASSWORD\"", "${PASSWORD:+-a $PASSWORD}"];

/// Where the server's password comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Source {
    Nowhere,
    Literal,
    Secret,
    OptionalSecret,
    AbsentSecret,
    AbsentFile,
}

const SOURCES: [Source; 8] = [
    Source::Nowhere,
    Source::Literal,
    Source::Literal,
    Source::Secret,
    Source::Secret,
    Source::OptionalSecret,
    Source::AbsentSecret,
    Source::AbsentFile,
];

/// A server that also listens on a socket.
struct Probed {
    redis: Redis,
    socket: String,
}

impl Probed {
    fn start(program: &Path, socket: &Path, password: &str) -> Self {
        let socket = socket.display().to_string();
        Self { redis: Redis::start(program, &format!("unixsocket {socket}\nrequirepass \"{password}\"")), socket }
    }

    fn passes(&self, shell: &str, script: &str, password: Option<&str>) -> bool {
        let client = redis_cli();
        let folder = Path::new(client.get_program()).parent().unwrap();
        let mut command = Command::new(shell);
        command.args(["-c", script]).env_clear();
        command.env("PATH", format!("{}:{}", folder.display(), std::env::var("PATH").unwrap()));
        command.env("PORT", self.redis.port.to_string()).env("SOCKET", &self.socket);
        command.envs(password.map(|password| ("PASSWORD", password)));
        command.output().unwrap().status.success()
    }

    /// Returns the workload of this server, with the probe.
    fn workload(&self, name: &str, source: Source, shell: &str, script: &str) -> Value {
        let mut env = vec![
            json!({"name": "PORT", "value": self.redis.port.to_string()}),
            json!({"name": "SOCKET", "value": self.socket}),
            json!({"name": "LICENCE", "valueFrom": {"secretKeyRef": {"name": "other", "key": "licence"}}}),
        ];
        let reference = json!({"name": "cache", "key": "password", "optional": source != Source::Secret});
        match source {
            Source::Nowhere | Source::AbsentFile => {}
            Source::Literal => env.push(json!({"name": "PASSWORD", "value": PASSWORD})),
            _ => env.push(json!({"name": "PASSWORD", "valueFrom": {"secretKeyRef": reference}})),
        }
        let option = match source {
            Source::Nowhere => "",
            Source::AbsentFile => "--requirepass \"$(cat /secret/password)\"",
            _ => "--requirepass \"$PASSWORD\"",
        };
        let start = format!("exec redis-server --port {} --unixsocket {} {option}", self.redis.port, self.socket);
        statefulset(name)
            .namespace("shop")
            .command(&["sh", "-c", &start])
            .limit("1Gi")
            .volume("secret", "/secret", json!({"secret": {"secretName": "file", "optional": true}}))
            .container("env", json!(env))
            .container("livenessProbe", json!({"exec": {"command": [shell, "-c", script]}}))
            .build_as("Deployment")
    }
}

#[test]
fn no_generated_probe_that_passes_is_refused() {
    let Some((_, program)) = servers_at_hand("generated probes").pop() else { return };
    let folder = tempfile::tempdir().unwrap();
    let open = Probed::start(&program, &folder.path().join("open"), "");
    let locked = Probed::start(&program, &folder.path().join("locked"), PASSWORD);
    // Nothing can listen on a port that this socket holds.
    let holder = tokio::net::TcpSocket::new_v4().unwrap();
    holder.bind("127.0.0.1:0".parse().unwrap()).unwrap();
    let closed = holder.local_addr().unwrap().port().to_string();

    let mut namespace = Namespace::with_only("bounded", &[RULE]);
    let mut random = Random::for_test(7);
    let (mut passing, mut failing, mut refused) = (0, 0, 0);
    for case in 0..CASES {
        let source = random.pick(&SOURCES);
        let is_locked = matches!(source, Source::Literal | Source::Secret | Source::OptionalSecret);
        let server = if is_locked { &locked } else { &open };
        let call = format!("redis-cli {} {} ping", random.pick(&ADDRESSES), random.pick(&LOGINS));
        let call = call.replace("OPEN", &server.redis.port.to_string()).replace("CLOSED", &closed);
        let script = if random.below(2) == 0 { random.pick(&STRICT) } else { random.pick(&LENIENT) };
        let (script, shell) = (script.replace("CALL", &call), random.pick(&["sh", "bash"]));

        let workload = Arc::new(server.workload(&format!("cache-{case}"), source, shell, &script));
        let denial = namespace.decide(Hook::Validate, &Namespace::request(&workload, None)).denial;
        if server.passes(shell, &script, is_locked.then_some(PASSWORD)) {
            assert_eq!(denial, None, "{source:?}, {shell}: {script}");
            passing += 1;
        } else {
            failing += 1;
            refused += usize::from(denial.is_some_and(|denial| denial.contains(RULE)));
        }
    }
    assert!(passing > CASES / 3 && failing > CASES / 5, "{passing} pass, and {failing} fail");
    assert!(refused > failing / 4, "only {refused} of {failing} failing probes are refused");
}
