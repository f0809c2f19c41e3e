//! Files on disk: modes, links, and those that are refused.

use std::fs;
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::Path;
use std::process::Command;

use tempfile::TempDir;

use super::{CACHE, EDIT_ONLY, fixed};
use crate::support::command::{Answer, plimsoll};

/// A Pod without a memory limit, whose maxmemory of 0 is in the ConfigMap.
const READER: &str = "\
apiVersion: v1
kind: Pod
metadata: {name: cache}
spec:
  volumes: [{name: conf, configMap: {name: conf}}]
  containers:
    - name: redis
      image: redis:7.4.6
      args: [/conf/redis.conf]
      volumeMounts: [{name: conf, mountPath: /conf}]
      resources:
        requests: {memory: 1Gi}
";
const CONFIG_MAP: &str =
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: conf}\ndata:\n  redis.conf: |\n    maxmemory 0\n";

fn folder_with(files: &[(&str, &str)]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, text) in files {
        let path = folder.path().join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }
    folder
}

fn fix(path: &Path) -> Answer {
    plimsoll(&[&["fix", path.to_str().unwrap()][..], &EDIT_ONLY].concat())
}

fn read(folder: &TempDir, name: &str) -> String {
    fs::read_to_string(folder.path().join(name)).unwrap()
}

#[test]
fn file_mode_and_symlinks_are_preserved() {
    let folder = folder_with(&[("real/cache.yaml", CACHE)]);
    let (real, link) = (folder.path().join("real/cache.yaml"), folder.path().join("link.yaml"));
    fs::set_permissions(&real, fs::Permissions::from_mode(0o640)).unwrap();
    symlink("real/cache.yaml", &link).unwrap();
    let answer = fix(folder.path());
    assert_eq!(answer.code, 0, "{}", answer.err);
    assert_eq!(read(&folder, "real/cache.yaml"), fixed(CACHE));
    assert!(link.is_symlink());
    assert_eq!(fs::metadata(&real).unwrap().permissions().mode() & 0o777, 0o640);
    assert_eq!(fs::read_dir(real.parent().unwrap()).unwrap().count(), 1);
}

#[test]
fn a_config_map_is_fixed_in_its_own_file() {
    let folder = folder_with(&[("pod.yaml", READER), ("conf.yaml", CONFIG_MAP)]);
    assert_eq!(fix(folder.path()).code, 0);
    let reader = READER.replace("redis.conf]", "redis.conf, --save, \"\"]");
    assert_eq!(read(&folder, "pod.yaml"), format!("{reader}        limits:\n          memory: 1Gi\n"));
    assert_eq!(read(&folder, "conf.yaml"), CONFIG_MAP.replace(" 0", " 768mb"));
}

#[test]
fn fixes_that_depend_on_an_uneditable_file_are_not_written() {
    let pod = format!(
        "{}    - {{name: other, image: busybox, resources: *r}}\n",
        READER.replace("resources:", "resources: &r")
    );
    let folder = folder_with(&[("pod.yaml", &pod), ("conf.yaml", CONFIG_MAP), ("other.yaml", CACHE)]);
    let answer = fix(folder.path());
    assert_eq!(answer.code, 1);
    assert!(
        answer.err.contains("pod.yaml:11:7: not fixed: `resources` is shared through a YAML anchor"),
        "{}",
        answer.err
    );
    assert_eq!([read(&folder, "pod.yaml"), read(&folder, "conf.yaml")], [pod, CONFIG_MAP.to_owned()]);
    assert_eq!(read(&folder, "other.yaml"), fixed(CACHE));
}

#[test]
fn an_alias_and_a_merged_value_are_refused() {
    let anchored = CACHE.replace("shop}", "shop, annotations: &small {memory: &amount 512Mi}}");
    for requests in ["requests: *small", "requests: {<<: *small}", "requests: {memory: *amount}"] {
        let text = anchored.replace("requests: {memory: 512Mi}", requests);
        let folder = folder_with(&[("a.yaml", &text)]);
        let answer = fix(folder.path());
        assert_eq!((answer.code, read(&folder, "a.yaml")), (1, text));
        assert!(answer.err.contains("is shared through a YAML anchor"), "{}", answer.err);
    }
}

/// The command reads the file first, and then waits for a named pipe.
#[test]
fn file_modified_after_being_read_is_not_overwritten() {
    let folder = folder_with(&[("a.yaml", CACHE)]);
    let (file, pipe) = (folder.path().join("a.yaml"), folder.path().join("b.yaml"));
    assert!(Command::new("mkfifo").arg(&pipe).status().unwrap().success());
    let newer = CACHE.replace("1Gi", "2Gi");
    let (path, fifo, text) = (file.clone(), pipe.clone(), newer.clone());
    std::thread::spawn(move || {
        let _open = fs::File::options().write(true).open(fifo).unwrap();
        fs::write(path, text).unwrap();
    });
    let answer = plimsoll(&[&["fix", file.to_str().unwrap(), pipe.to_str().unwrap()][..], &EDIT_ONLY].concat());
    assert_eq!((answer.code, read(&folder, "a.yaml")), (1, newer));
    assert!(answer.err.contains("a.yaml: not fixed: it changed after it was read"), "{}", answer.err);
}

#[test]
fn a_template_is_never_edited() {
    let folder = folder_with(&[("Chart.yaml", "name: cache\n"), ("templates/cache.yaml", CACHE)]);
    for path in ["", "templates", "templates/cache.yaml"] {
        fix(&folder.path().join(path));
        assert_eq!(read(&folder, "templates/cache.yaml"), CACHE);
    }
}

#[test]
fn a_missing_path_changes_nothing() {
    let folder = folder_with(&[("a.yaml", CACHE)]);
    let answer = plimsoll(&[&["fix", folder.path().to_str().unwrap(), "no-such-folder"][..], &EDIT_ONLY].concat());
    assert_eq!((answer.code, read(&folder, "a.yaml").as_str()), (2, CACHE));
}
