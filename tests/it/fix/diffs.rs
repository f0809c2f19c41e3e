//! A diff that hides no password is a patch: `git apply` makes of it what `fix` writes.

use std::fs;
use std::process::Command;

use super::CACHE;
use crate::support::repository::{Repository, answer};

/// Returns the diff of a file, after applying it and comparing the result with that of `fix`.
#[track_caller]
fn apply_diff(repository: &Repository, folder: &str, file: &str) -> String {
    let path = repository.root().join(file);
    let written = fs::read_to_string(&path).unwrap();
    let diff = repository.plimsoll(&format!("fix {folder} --new --diff")).out;
    repository.write("fix.patch", &diff);
    let applied = answer(Command::new("git").args(["apply", "fix.patch"]).current_dir(repository.root()));
    assert_eq!(applied.code, 0, "{diff}{}", applied.err);
    let patched = fs::read_to_string(&path).unwrap();
    repository.write(file, &written);
    repository.plimsoll(&format!("fix {folder} --new"));
    assert_eq!(patched, fs::read_to_string(&path).unwrap());
    assert_ne!(patched, written);
    diff
}

fn probe(kind: &str, script: &str) -> String {
    let command = format!(
        "              command:\n              - sh\n              - -c\n              - |\n                {script}\n"
    );
    format!(
        "          {kind}:\n            exec:\n{command}            timeoutSeconds: 2\n            initialDelaySeconds: 9\n"
    )
}

#[test]
fn diff_beside_a_probe_with_a_password_variable_applies() {
    let script = "redis-cli -a \"${REDIS_PASSWORD}\" ping";
    let text = format!("{CACHE}{}", probe("readinessProbe", script));
    let diff = apply_diff(&Repository::new(&[("deploy/cache.yaml", &text)]), "deploy", "deploy/cache.yaml");
    assert!(diff.contains("+            timeoutSeconds: 5") && !diff.contains("(redacted)"), "{diff}");
}

#[test]
fn diff_near_secret_references_applies_and_leaks_no_password() {
    let unknown = "echo checking; /check.sh hunter2";
    for text in [
        CACHE.replace("--save,", "--requirepass, $(REDIS_PASSWORD), --save,"),
        format!("{CACHE}      volumes: [{{name: tls, secret: {{secretName: cache-tls}}}}]\n"),
        format!("{CACHE}          env: [{{name: REDIS_PASSWORD_FILE, value: /run/secrets/redis}}]\n"),
        CACHE.replace("          args", "          # The password is hunter2.\n          args"),
        format!("{CACHE}{}{}", probe("livenessProbe", unknown), probe("readinessProbe", unknown)),
    ] {
        let diff = apply_diff(&Repository::new(&[("cache.yaml", &text)]), ".", "cache.yaml");
        assert!(!diff.contains("hunter2"), "{diff}");
    }
}

#[test]
fn diff_of_a_template_with_a_secret_key_ref_applies() {
    let env = "          env:\n          - name: REDIS_PASSWORD\n            valueFrom:\n              secretKeyRef:\n                \
               name: {{ .Release.Name }}\n                key: password\n          resources:";
    let template = CACHE.replace("          resources:", env);
    let files = [("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 0.1.0\n"), ("templates/redis.yaml", &template)];
    let Some(repository) = Repository::with_tools("fix::a_template_that_refers_to_a_secret", &files) else { return };
    apply_diff(&repository, ".", "templates/redis.yaml");
}
