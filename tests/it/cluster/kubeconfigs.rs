//! Kubeconfigs, proxies and credential plugins that kubectl accepts reach the API server, and no secret of theirs is printed.

use std::fs;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::os::unix::fs::PermissionsExt as _;
use std::process::Command;
use std::sync::{Arc, Mutex};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::control_plane::{ControlPlane, Ran, run, shared};
use crate::support::left_out::left_out;

/// A user's machine: a folder, and a kubeconfig that reaches the shared API server.
struct Machine {
    cluster: &'static ControlPlane,
    folder: TempDir,
    kubeconfig: Value,
}

impl Machine {
    fn new(test: &str) -> Option<Self> {
        let cluster = shared(test)?;
        let kubeconfig = serde_json::from_str(&fs::read_to_string(cluster.kubeconfig()).unwrap()).unwrap();
        Some(Self { cluster, folder: tempfile::tempdir().unwrap(), kubeconfig })
    }

    fn api_server(&self) -> SocketAddr {
        self.kubeconfig["clusters"][0]["cluster"]["server"].as_str().unwrap()["https://".len()..].parse().unwrap()
    }

    fn token(&self) -> String {
        self.kubeconfig["users"][0]["user"]["token"].as_str().unwrap().to_owned()
    }

    fn write(&self, name: &str, text: &str) -> String {
        let path = self.folder.path().join(name);
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o700)).unwrap();
        path.display().to_string()
    }

    /// Writes the kubeconfig with more fields in its cluster, and with another user unless that is null.
    fn config(&self, cluster: &Value, user: Value) -> String {
        let mut kubeconfig = self.kubeconfig.clone();
        json_patch::merge(&mut kubeconfig["clusters"][0]["cluster"], cluster);
        if !user.is_null() {
            kubeconfig["users"][0]["user"] = user;
        }
        self.write("config", &kubeconfig.to_string())
    }

    /// Writes a kubeconfig whose plugin counts its runs in the file `runs`, then runs a script.
    fn with_plugin(&self, script: &str) -> String {
        let plugin = self.write("plugin", &format!("echo >> {}\n{script}\n", self.write("runs", "")));
        let exec = json!({
            "apiVersion": "client.authentication.k8s.io/v1", "command": "/bin/sh", "interactiveMode": "IfAvailable",
            "args": [plugin, "--client-secret=hunter2"], "env": [{"name": "ACCESS_KEY", "value": "hunter2"}],
        });
        self.config(&json!({}), json!({"exec": exec}))
    }

    fn plugin_runs(&self) -> usize {
        fs::read_to_string(self.folder.path().join("runs")).unwrap().lines().count()
    }

    fn audit(&self, kubeconfig: &str, variables: &[(&str, &str)], options: &[&str]) -> Ran {
        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        command
            .args(["audit", "--no-exit-codes", "-n", "default"])
            .args(options)
            .env_clear()
            .env("KUBECONFIG", kubeconfig);
        let ran = run(command.env("HOME", self.folder.path()).envs(variables.iter().copied()), "");
        assert!(!ran.stderr.contains("panicked") && !ran.stderr.contains("hunter2"), "{}", ran.stderr);
        ran
    }
}

/// Starts a server on loopback that handles each connection in a thread. Returns its address and what the handler noted.
fn listen(
    handle: impl Fn(TcpStream, &Mutex<String>) -> io::Result<()> + Send + Sync + 'static,
) -> (SocketAddr, Arc<Mutex<String>>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let notes = Arc::new(Mutex::new(String::new()));
    let (handle, shared) = (Arc::new(handle), Arc::clone(&notes));
    std::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let (handle, notes) = (Arc::clone(&handle), Arc::clone(&shared));
            std::thread::spawn(move || handle(stream, &notes));
        }
    });
    (address, notes)
}

fn note_head(stream: &TcpStream, notes: &Mutex<String>) -> io::Result<()> {
    let mut reader = BufReader::new(stream);
    let mut head = String::new();
    while reader.read_line(&mut head)? > 2 {}
    notes.lock().unwrap().push_str(&head.to_lowercase());
    Ok(())
}

fn relay(mut client: TcpStream, to: SocketAddr) -> io::Result<()> {
    let mut server = TcpStream::connect(to)?;
    let (mut from_client, mut to_server) = (client.try_clone()?, server.try_clone()?);
    std::thread::spawn(move || {
        let _ = io::copy(&mut from_client, &mut to_server);
        to_server.shutdown(Shutdown::Both)
    });
    io::copy(&mut server, &mut client).map(drop)
}

#[test]
fn an_http_proxy_carries_the_requests() {
    let Some(machine) = Machine::new("an_http_proxy_carries_the_requests") else { return };
    let api_server = machine.api_server();
    let (proxy, heads) = listen(move |mut client, notes| {
        note_head(&client, notes)?;
        client.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
        relay(client, api_server)
    });
    let url = format!("http://me:hunter2@{proxy}");
    machine.audit(&machine.config(&json!({}), Value::Null), &[("HTTPS_PROXY", &url)], &[]).done();
    assert_eq!(*heads.lock().unwrap(), "", "loopback is reached directly");

    // Only the proxy knows this name.
    let far =
        machine.config(&json!({"server": "https://api.invalid:6443", "tls-server-name": "localhost"}), Value::Null);
    machine.audit(&far, &[("https_proxy", &url), ("NO_PROXY", "127.0.0.1")], &[]).done();
    let heads = heads.lock().unwrap().clone();
    assert!(heads.starts_with("connect api.invalid:6443") && heads.contains("proxy-authorization: basic"), "{heads}");

    let away = machine.audit(&far, &[("HTTPS_PROXY", "http://me:hunter2@127.0.0.1:1")], &[]);
    assert!(!away.ok && away.stderr.contains("proxy http://127.0.0.1:1: "), "{}", away.stderr);
}

#[test]
fn a_socks_proxy_carries_the_requests() {
    let Some(machine) = Machine::new("a_socks_proxy_carries_the_requests") else { return };
    let api_server = machine.api_server();
    let (proxy, notes) = listen(move |mut client, notes| {
        // The greeting with one method, then a request to connect to an IPv4 address.
        client.read_exact(&mut [0; 3])?;
        client.write_all(&[5, 0])?;
        client.read_exact(&mut [0; 10])?;
        client.write_all(&[5, 0, 0, 1, 0, 0, 0, 0, 0, 0])?;
        notes.lock().unwrap().push('.');
        relay(client, api_server)
    });
    let config = machine.config(&json!({"proxy-url": format!("socks5://{proxy}")}), Value::Null);
    machine.audit(&config, &[("NO_PROXY", "*")], &[]).done();
    assert!(!notes.lock().unwrap().is_empty());
}

#[test]
fn plain_http_gets_no_credentials() {
    let Some(machine) = Machine::new("plain_http_gets_no_credentials") else { return };
    let (server, heads) = listen(|mut client, notes| {
        note_head(&client, notes)?;
        client.write_all(b"HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\nconnection: close\r\n\r\n")
    });
    let options = ["--server", &format!("http://{server}"), "--as", "auditor"];
    machine.audit(&machine.config(&json!({}), Value::Null), &[], &options);
    machine.audit(&machine.with_plugin("exit 1"), &[], &options);
    let heads = heads.lock().unwrap().clone();
    assert!(!heads.contains("authorization") && machine.plugin_runs() == 0, "{heads}");
    for header in [
        "impersonate-user: auditor",
        "accept-encoding: gzip",
        concat!("user-agent: plimsoll/", env!("CARGO_PKG_VERSION")),
    ] {
        assert!(heads.contains(header), "{header}: {heads}");
    }
}

#[test]
fn kubeconfig_files_are_merged_and_invalid_ones_rejected() {
    let Some(machine) = Machine::new("kubeconfig_files_are_merged_and_invalid_ones_rejected") else { return };
    let token_file = machine.write("token", &format!("{}\n", machine.token()));
    let config = machine.config(&json!({}), json!({"tokenFile": token_file}));
    let empty = machine.write("empty", "apiVersion: v1\nkind: Config\ncurrent-context: \"\"\nclusters: null\n");
    machine.audit(&format!("{empty}:{empty}-missing:{config}"), &[], &[]).done();

    let broken = machine.write("broken", "users:\n- name: me\n  user: {token: hunter2, exec: [}\n");
    let refused = machine.audit(&broken, &[], &[]);
    assert!(
        refused.code == 2 && refused.stderr.contains("broken: not a valid kubeconfig at line 3"),
        "{}",
        refused.stderr
    );

    let bare = machine.config(&json!({"server": machine.api_server().to_string()}), Value::Null);
    let refused = machine.audit(&bare, &[], &[]);
    assert!(refused.code == 2 && refused.stderr.contains("must begin with https://"), "{}", refused.stderr);
}

#[test]
fn a_plugin_runs_once_and_again_when_its_token_expires() {
    let Some(machine) = Machine::new("a_plugin_runs_once_and_again_when_its_token_expires") else { return };
    let print = |token: &str, year: u32| {
        format!(
            "echo '{}'",
            json!({"status": {"token": token, "expirationTimestamp": format!("{year}-01-01T00:00:00Z")}})
        )
    };
    machine.audit(&machine.with_plugin(&print(&machine.token(), 2999)), &[], &[]).done();
    assert_eq!(machine.plugin_runs(), 1);

    let (stale, fresh) = (print("stale", 2001), print(&machine.token(), 2999));
    let script = format!("if [ -e \"$HOME/ran\" ]; then {fresh}; else : > \"$HOME/ran\"; {stale}; fi");
    machine.audit(&machine.with_plugin(&script), &[], &[]).done();
    assert_eq!(machine.plugin_runs(), 2);
}

#[test]
fn credential_plugin_failure_is_reported_without_secrets() {
    let Some(machine) = Machine::new("credential_plugin_failure_is_reported_without_secrets") else { return };
    for (script, said) in [
        ("echo hunter2; exit 3", "/bin/sh failed (exit status: 3)"),
        ("echo 'token: [hunter2'", "printed no ExecCredential"),
    ] {
        let failed = machine.audit(&machine.with_plugin(script), &[], &[]);
        assert!(failed.code == 2 && failed.stderr.contains(said), "{}", failed.stderr);
    }
    let absent =
        machine.config(&json!({}), json!({"exec": {"command": "cloud-login", "installHint": "Install the cloud SDK"}}));
    let failed = machine.audit(&absent, &[], &[]);
    assert!(failed.stderr.contains("cloud-login is not installed\nInstall the cloud SDK"), "{}", failed.stderr);
}

#[test]
fn default_openssl_client_certificate_authenticates() {
    const TEST: &str = "default_openssl_client_certificate_authenticates";
    let Some(machine) = Machine::new(TEST) else { return };
    if Command::new("openssl").arg("version").output().is_err() {
        return left_out(TEST, "openssl is absent");
    }
    // Before OpenSSL 3.2 this certificate is X.509 version 1.
    let script = "openssl req -new -newkey rsa:2048 -nodes -keyout user.key -subj /CN=me/O=system:masters |
        openssl x509 -req -CA \"$0/clients.pem\" -CAkey \"$0/clients.key\" -set_serial 7 -days 2 -out user.crt";
    run(Command::new("sh").args(["-c", script]).arg(machine.cluster.folder()).current_dir(machine.folder.path()), "")
        .done();
    let config = machine.config(&json!({}), json!({"client-certificate": "user.crt", "client-key": "user.key"}));
    machine.audit(&config, &[], &[]).done();

    let read = |name: &str| fs::read_to_string(machine.folder.path().join(name)).unwrap();
    let status = json!({"status": {"clientCertificateData": read("user.crt"), "clientKeyData": read("user.key")}});
    machine.audit(&machine.with_plugin(&format!("printf %s '{status}'")), &[], &[]).done();
}

#[test]
fn mismatched_client_key_is_reported() {
    let Some(machine) = Machine::new("mismatched_client_key_is_reported") else { return };
    let folder = machine.cluster.folder();
    let user = json!({"client-certificate": folder.join("server.pem"), "client-key": folder.join("clients.key")});
    let refused = machine.audit(&machine.config(&json!({}), user), &[], &[]);
    assert!(
        refused.code == 2 && refused.stderr.contains("not a certificate with its private key"),
        "{}",
        refused.stderr
    );
}
