//! A Redis that was not read fails the run; chart templates and unrelated files never do.

use std::fs;
use std::io::Seek as _;
use std::process::Command;

use serde_json::json;

use super::check::{check_files, exits, good, stream};
use super::reading::{cart, check_text, fixture, says};
use crate::support::command::{Answer, conforms, piped, plimsoll};
use crate::support::statefulset::headless_service;

/// Checks a folder with a sound Redis and one more file.
fn check_beside_sound(name: &str, bytes: impl AsRef<[u8]>, arguments: &[&str]) -> Answer {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join(name);
    fs::create_dir_all(file.parent().unwrap()).unwrap();
    fs::write(file, bytes).unwrap();
    fs::write(folder.path().join("sound.yaml"), stream(&[good("a").build(), headless_service("a")])).unwrap();
    check_files(&[folder.path().to_str().unwrap()], arguments)
}

#[test]
fn a_broken_redis_fails_the_run() {
    for (name, said) in [
        ("broken-statefulset.yaml", "not with tabs"),
        ("containers-typo.yaml", "`container` is not a field of a Pod; did you mean `containers`?"),
    ] {
        let answer = plimsoll(&["check", &fixture(name)]);
        exits(&answer, 1);
        says(&answer, said);
        exits(&plimsoll(&["audit", "--from-dump", &fixture(name)]), 1);
    }
    let cut = cart().split("containers:").next().unwrap().to_owned() + "containers: [";
    let wide: Vec<u8> = cart().encode_utf16().flat_map(u16::to_le_bytes).collect();
    let json = good("b").build().to_string().replace("}}", "}");
    let jinja = cart().replace("replicas: 1", "replicas: {{ count }}");
    let alert = cart().replace("Cart cache", "|\n      {{- .Values }}").replace("  replicas", "\treplicas");
    for bytes in [cut.into_bytes(), wide, json.into_bytes(), jinja.into_bytes(), alert.into_bytes()] {
        exits(&check_beside_sound("b.yaml", &bytes, &[]), 1);
    }
}

#[test]
fn unreadable_redis_manifest_is_a_failure_in_every_format() {
    let broken = cart().replace("  replicas", "\treplicas");
    let folder = tempfile::tempdir().unwrap();
    let saved = folder.path().join("saved.json").to_str().unwrap().to_owned();
    let json = check_beside_sound("b.yaml", &broken, &["-o", "json"]);
    conforms(&json.json(), "check.schema.json");
    assert_eq!(json.json()["unreadRedis"], 1);
    fs::write(&saved, json.out).unwrap();
    for (format, said) in [
        ("text", "1 input that may hold Redis could not be read"),
        ("markdown", "## Plimsoll: failed, 1 input that may hold Redis"),
        ("html", "Incomplete: 1 input that may hold Redis"),
        ("sarif", "\"executionSuccessful\": false"),
        ("junit", "<failure message="),
        ("github", "::error file="),
        ("gitlab", "\"blocker\""),
        ("csv", "high,unreadable,"),
    ] {
        let answer = check_beside_sound("b.yaml", &broken, &["-o", format]);
        exits(&answer, 1);
        for out in [answer.out, plimsoll(&["report", &saved, "-o", format]).out] {
            assert!(out.contains(said), "{format}: {out}");
        }
    }
    exits(&plimsoll(&["report", "diff", &saved, &saved]), 1);
}

#[test]
fn typo_that_hides_a_redis_workload_is_reported_and_fails() {
    for (from, to, said) in [
        ("kind: StatefulSet", "kind: Statefulset", "apps/v1 has no kind `Statefulset`; did you mean `StatefulSet`?"),
        ("kind: StatefulSet", "kind: sts", "did you mean `kind: StatefulSet`"),
        ("kind: StatefulSet", "Kind: StatefulSet", "`Kind` is not a field of a Kubernetes object"),
        ("kind: ConfigMap", "kind: ConfigMaps", "did you mean `ConfigMap`?"),
        ("apps/v1", "app/v1", "with `apiVersion: apps/v1`?"),
        ("template:", "tempalte:", "`tempalte` is not a field of `spec`; did you mean `template`?"),
        ("containers:", "containers\u{A0}:", "with a no-break space (U+00A0)"),
        ("    spec:\n", "", "this image is not under spec.template.spec.containers"),
        ("- name: redis\n", "  name: redis\n", "`containers` must be a list"),
        ("---\n", "", "the object above is lost; is a `---` missing?"),
        ("image:", "imgae:", "did you mean `image`?"),
        ("spec:\n  serviceName", "---\nspec:\n  serviceName", "is the `---` above them meant to be there?"),
    ] {
        let answer = check_text(cart().replace(from, to));
        says(&answer, said);
        exits(&answer, 1);
    }
    let items = [good("a").build()];
    for (list, said) in [
        (json!({"apiVersion": "v1", "kind": "Lsit", "items": items}), "did you mean `List`?"),
        (json!({"apiVersion": "v1", "kind": "List", "item": items}), "did you mean `items`?"),
        (json!({"kind": "List", "items": items}), "without `apiVersion`"),
        (json!({"items": items}), "without `apiVersion` and `kind`"),
    ] {
        let answer = check_text(list.to_string());
        says(&answer, said);
        exits(&answer, 1);
    }
}

#[test]
fn templates_of_redis_fail_and_unrelated_files_do_not() {
    let template = cart().replace("replicas: 1", "replicas: {{ .Values.replicas }}");
    let set = template.split_once("---\n").unwrap().1;
    let patch = "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: redis}\nspec: {replicas: 2}\n";
    for (name, bytes) in [
        ("patch.yaml", patch.as_bytes()),
        ("compose.yaml", b"services:\n  redis:\n    image: redis\n\tports: [6379\n"),
        ("mkdocs.yml", b"emoji: !!python/name:material.twemoji\n? [a]\n: b\n"),
        ("tsconfig.json", b"// redis\n{\n  \"a\": 1,,\n}"),
        ("binary.json", b"\x89PNG\0\0redis"),
    ] {
        exits(&check_beside_sound(name, bytes, &["--strict"]), 0);
    }
    exits(&check_beside_sound("values.yaml", "redis: {kind: StatefulSet}\nredis: {image: redis}\n", &[]), 1);
    exits(&check_beside_sound("set.yaml", set, &[]), 1);
    exits(&check_beside_sound("templates/set.yaml", set.replace(".Values.replicas", "$count"), &[]), 1);
    let web = "apiVersion: apps/v1\nkind: Deployment\nspec: {image: nginx\n";
    exits(&check_beside_sound("web.yaml", web, &[]), 0);
    exits(&check_beside_sound("web.yaml", web, &["--strict"]), 1);
}

#[test]
fn a_file_past_the_limit_is_refused_unread() {
    let padding = "# padding\n".repeat(1000);
    let answer = check_beside_sound("large.yaml", cart() + &padding, &["--max-file-size", "8Ki"]);
    exits(&answer, 1);
    says(&answer, "large.yaml: is larger than 8Ki; split it, or raise --max-file-size");
    exits(&check_beside_sound("data.yaml", &padding, &["--max-file-size", "8Ki", "--strict"]), 0);
    exits(&plimsoll(&["check", "--max-file-size", "0", &fixture("utf16.yaml")]), 2);
    // A file without blocks: reading it would take a terabyte.
    let file = tempfile::NamedTempFile::new().unwrap();
    file.as_file().set_len(1 << 40).unwrap();
    says(&plimsoll(&["check", file.path().to_str().unwrap()]), "is larger than 512Mi");
}

#[test]
fn standard_input_past_the_limit_is_refused_like_a_file() {
    let mut file = tempfile::tempfile().unwrap();
    file.set_len(1 << 20).unwrap();
    for words in ["check -", "fix -", "inspect -", "try -", "audit -A --from-dump -", "policy check -"] {
        let arguments: Vec<&str> = words.split(' ').chain(["--max-file-size", "8Ki"]).collect();
        let answer = piped(&arguments, "# padding\n".repeat(1000));
        says(&answer, "<stdin>: is larger than 8Ki; split it, or raise --max-file-size");
        assert_ne!(answer.code, 0, "{words}");

        let mut command = Command::new(env!("CARGO_BIN_EXE_plimsoll"));
        let output = command.env_clear().args(arguments).stdin(file.try_clone().unwrap()).output().unwrap();
        let told = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert!(told.contains("<stdin>: is larger than 8Ki"), "{words}: {told}");
        assert_eq!(file.stream_position().unwrap(), 0, "{words} has read from a file of known size");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn an_endless_pipe_is_refused_under_a_memory_cap() {
    let script = r#"ulimit -v 2000000; cat /dev/zero | "$0" check -"#;
    let output = Command::new("sh").args(["-c", script, env!("CARGO_BIN_EXE_plimsoll")]).output().unwrap();
    let told = String::from_utf8(output.stderr).unwrap();
    assert!(told.contains("<stdin>: is larger than 512Mi"), "{told}");
}

#[test]
#[cfg(target_os = "linux")]
fn large_unrelated_files_fit_into_half_a_gigabyte() {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("data.json"), format!("[{}1]", r#"{"a":1},"#.repeat(1_250_000))).unwrap();
    fs::write(folder.path().join("data.yaml"), "- a: 1\n".repeat(1_250_000)).unwrap();
    fs::write(folder.path().join("cart.yaml"), cart()).unwrap();
    let mut command = std::process::Command::new("sh");
    command.args(["-c", r#"ulimit -v 500000 && exec "$0" check "$1""#, env!("CARGO_BIN_EXE_plimsoll")]);
    let output = command.arg(folder.path()).env_clear().output().unwrap();
    assert_eq!(output.status.code(), Some(14), "{}", String::from_utf8_lossy(&output.stderr));
}
