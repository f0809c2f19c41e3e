//! The scripts of `make image` and `make dist`, around the binary under test. The node's tests run the image.
#![cfg(target_os = "linux")]

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::support::command::root;
use crate::support::control_plane::programs::client;
use crate::support::control_plane::{run, tool};
use crate::support::left_out::left_out;

const BINARY: &str = env!("CARGO_BIN_EXE_plimsoll");

fn script(name: &str) -> Command {
    Command::new(root().join("deploy/dist").join(name))
}

fn shell(folder: &Path, line: &str) -> String {
    run(Command::new("sh").args(["-c", line]).current_dir(folder), "").done()
}

fn read_json(path: &Path) -> Value {
    serde_json::from_slice(&fs::read(path).unwrap()).unwrap()
}

#[test]
fn the_image_has_the_program_and_root_certificates_and_no_root_user() {
    let folder = tempfile::tempdir().unwrap();
    run(script("image.py").arg(BINARY).arg(folder.path().join("image.tar")), "").done();
    shell(folder.path(), "tar -xf image.tar");
    let blob =
        |descriptor: &Value| folder.path().join("blobs").join(descriptor["digest"].as_str().unwrap().replace(':', "/"));
    let manifest = read_json(&blob(&read_json(&folder.path().join("index.json"))["manifests"][0]));
    let config = read_json(&blob(&manifest["config"]));
    assert_eq!(config["config"]["User"], "65532:65532");
    assert_eq!(config["config"]["Entrypoint"], json!(["/plimsoll"]));
    let digest = format!("sha256:{:x}", Sha256::digest(fs::read(blob(&manifest["config"])).unwrap()));
    assert_eq!(manifest["config"]["digest"], digest);

    let files = shell(folder.path(), &format!("tar -tzf '{}'", blob(&manifest["layers"][0]).display()));
    let files: Vec<&str> = files.lines().collect();
    for file in ["plimsoll", "usr/local/bin/plimsoll", "etc/ssl/certs/ca-certificates.crt"] {
        assert!(files.contains(&file), "{file}: {files:?}");
    }
}

#[test]
fn unpacked_tarball_runs_standalone_and_as_a_kubectl_plugin() {
    let folder = tempfile::tempdir().unwrap();
    run(script("tarball.py").arg(BINARY).arg(folder.path()).arg("--level=0"), "").done();
    shell(
        folder.path(),
        "sha256sum -c *.sha256 && mkdir unpacked && tar -xzf *.tar.gz -C unpacked --strip-components=1",
    );
    verify_as_documented(folder.path());
    let unpacked = folder.path().join("unpacked");
    assert!(shell(&unpacked, "./plimsoll try").contains("statefulset.apps/cart created"));
    assert!(shell(&unpacked, "cat completions/_plimsoll").starts_with("#compdef plimsoll"));
    assert!(shell(&unpacked, "cat man/man1/plimsoll-check.1").contains(".TH plimsoll-check"));
    assert!(shell(&unpacked, "cat THIRD-PARTY-LICENSES").contains("rustls "));

    let bill = read_json(&unpacked.join("sbom.cdx.json"));
    let crates: Vec<&str> =
        bill["components"].as_array().unwrap().iter().map(|one| one["name"].as_str().unwrap()).collect();
    assert!(crates.contains(&"rustls") && !crates.contains(&"proptest"), "{crates:?}");

    let krew: Value =
        serde_json::from_str(&run(script("krew.py").arg(folder.path()).arg("https://git.example/p"), "").done())
            .unwrap();
    let platform = &krew["spec"]["platforms"][0];
    let tarball = platform["uri"].as_str().unwrap().rsplit('/').next().unwrap();
    assert!(
        shell(folder.path(), "cat *.sha256").contains(&format!("{}  {tarball}", platform["sha256"].as_str().unwrap()))
    );

    match client("kubectl-krew") {
        Ok(program) => install_with_krew(&program, folder.path(), &krew, tarball),
        Err(why) => left_out("unpacked_tarball_runs_standalone_and_as_a_kubectl_plugin", &why),
    }
    match tool("kubectl") {
        Ok(kubectl) => {
            let version = run(Command::new(kubectl).args(["plimsoll", "--version"]).env("PATH", &unpacked), "").done();
            assert_eq!(version.trim(), concat!("plimsoll ", env!("CARGO_PKG_VERSION")));
        }
        Err(why) => left_out("unpacked_tarball_runs_standalone_and_as_a_kubectl_plugin", &why),
    }
}

/// Runs the commands of the security page, also on a bill that was changed.
fn verify_as_documented(folder: &Path) {
    let page = fs::read_to_string(root().join("docs/reference/releases.md")).unwrap();
    let commands = page[page.find("sha256sum -c plimsoll").unwrap()..].split("```").next().unwrap();
    let verify = || run(Command::new("sh").args(["-ec", commands]).current_dir(folder), "");
    verify().done();
    shell(folder, "echo | tee -a *.cdx.json");
    assert!(!verify().ok);
}

fn install_with_krew(program: &Path, folder: &Path, manifest: &Value, tarball: &str) {
    fs::write(folder.join("plimsoll.yaml"), manifest.to_string()).unwrap();
    // Krew wants its index, though it does not read it here.
    shell(folder, "git init -q krew/index/default");
    let mut command = Command::new(program);
    command.current_dir(folder).env("KREW_ROOT", folder.join("krew")).env("KREW_NO_UPGRADE_CHECK", "1");
    run(command.args(["install", "--manifest=plimsoll.yaml", "--archive", tarball]), "").done();
    assert_eq!(
        shell(folder, "krew/bin/kubectl-plimsoll --version").trim(),
        concat!("plimsoll ", env!("CARGO_PKG_VERSION"))
    );
}
