//! `check` and `fix` on a repository that somebody else wrote: they start none of its programs, fetch nothing, and neither
//! read nor write outside it.

mod boundary;
mod gate;
mod tools;

use std::fs;
use std::io::ErrorKind;
use std::net::TcpListener;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::support::command::Answer;
use crate::support::control_plane::programs::client;
use crate::support::control_plane::tool;
use crate::support::left_out::left_out;
use crate::support::repository::{Repository, answer};

const PRIVATE: &str = "private-marker";

/// A Redis that `fix` would edit.
const POD: &str = "\
apiVersion: v1
kind: Pod
metadata: {name: cache}
spec:
  containers:
    - name: redis
      image: redis:7.4
      resources: {limits: {memory: 1Gi}}
";

/// A repository beside the folder `outside`, and a server on loopback that counts connections.
struct Case {
    repository: Repository,
    url: String,
    connections: Arc<AtomicUsize>,
}

impl Case {
    /// Writes the files. `URL` in them is the server, and `OUTSIDE` that folder.
    fn new(files: &[(&str, &str)]) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let connections = Arc::new(AtomicUsize::new(0));
        let counter = Arc::clone(&connections);
        std::thread::spawn(move || {
            for _connection in listener.incoming() {
                counter.fetch_add(1, Ordering::SeqCst);
            }
        });
        let case = Self { repository: Repository::new(&[]), url, connections };
        case.write("../outside/private.yaml", &format!("a: {PRIVATE}\n"));
        case.write("../outside/given.yaml", &POD.replace("cache", PRIVATE));
        case.write_program("mark.sh", ": >OUTSIDE/ran\n");
        for (name, text) in files {
            case.write(name, text);
        }
        case
    }

    fn outside(&self) -> PathBuf {
        self.repository.root().with_file_name("outside")
    }

    fn write(&self, name: &str, text: &str) -> &Self {
        let text = text.replace("URL", &self.url).replace("OUTSIDE", self.outside().to_str().unwrap());
        self.repository.write(name, &text.replace("REPOSITORY", self.repository.root().to_str().unwrap()));
        self
    }

    fn write_program(&self, name: &str, script: &str) {
        self.write(name, &format!("#!/bin/sh\n{script}"));
        fs::set_permissions(self.repository.root().join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Adds a chart with one Redis.
    fn chart(&self, folder: &str) -> &Self {
        let name = folder.rsplit('/').next().unwrap();
        self.write(&format!("{folder}/Chart.yaml"), &format!("apiVersion: v2\nname: {name}\nversion: 1.0.0\n"));
        self.write(&format!("{folder}/values.yaml"), "a: 1\n");
        self.write(&format!("{folder}/templates/pod.yaml"), &POD.replace("cache", name))
    }

    fn link(&self, name: &str, target: &str) -> &Self {
        symlink(target, self.repository.root().join(name)).unwrap();
        self
    }

    /// Runs a command with the programs in `path`, and fails if anything got out.
    #[track_caller]
    fn run_with(&self, path: &str, arguments: &str) -> Answer {
        let before = read_tree(&self.outside());
        let mut command = self.repository.command(env!("CARGO_BIN_EXE_plimsoll"));
        let answer = answer(command.env("PATH", path).args(arguments.split(' ')));
        let said = format!("{}{}", answer.out, answer.err);
        assert!(!said.contains(PRIVATE), "{path}: printed a file from outside: {said}");
        assert_eq!(self.connections.load(Ordering::SeqCst), 0, "{path}: fetched: {said}");
        assert_eq!(read_tree(&self.outside()), before, "{path}: wrote outside, or ran a program: {said}");
        answer
    }

    /// Runs a command that needs no other program.
    #[track_caller]
    fn run(&self, arguments: &str) -> Answer {
        self.run_with("", arguments)
    }

    /// Checks with Helm 3 and 4, each through kustomize and kubectl. The Redis is named as not judged, for this reason.
    #[track_caller]
    fn is_refused(&self, reason: &str) {
        for path in self.list_paths() {
            let answer = self.run_with(&path, "check .");
            let is_named = answer.err.contains("may run Redis and is not judged") && answer.err.contains(reason);
            assert!(answer.code == 1 && is_named, "{path}: {}: {}{}", answer.code, answer.out, answer.err);
        }
    }

    /// Checks with the same programs, and expects this many workloads and no message.
    #[track_caller]
    fn is_judged(&self, paths: &str, workloads: usize) {
        for path in self.list_paths() {
            let answer = self.run_with(&path, &format!("check {paths} -o json"));
            assert_eq!(answer.err, "", "{path}");
            assert_eq!(answer.json()["summary"]["workloads"], workloads, "{path}");
        }
    }

    /// Returns a value of `PATH` for each pair of a Helm and a Kustomize.
    fn list_paths(&self) -> Vec<String> {
        let mut paths = Vec::new();
        for helm in ["helm", "helm4"] {
            for (name, kustomize) in [("kustomize", client("kustomize")), ("kubectl", tool("kubectl"))] {
                match tool(helm).and_then(|helm| Ok([("helm", helm), (name, kustomize?)])) {
                    Ok(programs) => paths.push(self.install(&format!("{helm}-{name}"), &programs)),
                    Err(why) => left_out("untrusted", &why),
                }
            }
        }
        paths
    }

    fn install(&self, folder: &str, programs: &[(&str, PathBuf)]) -> String {
        let folder = self.repository.root().with_file_name(folder);
        fs::create_dir_all(&folder).unwrap();
        for (name, program) in programs {
            let linked = symlink(program, folder.join(name));
            assert!(linked.err().is_none_or(|error| error.kind() == ErrorKind::AlreadyExists));
        }
        folder.display().to_string()
    }
}

fn read_tree(folder: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut files = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            files.extend(read_tree(&path));
        } else {
            files.push((path.clone(), fs::read(path).unwrap()));
        }
    }
    files.sort();
    files
}
