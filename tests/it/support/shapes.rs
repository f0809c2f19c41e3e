//! Pods whose owner keeps the server's settings in a file: each kind of volume, crossed with each way to mount it and each
//! way to start a server from it. What the server runs with is known by construction.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

pub(crate) const OWN_MAXMEMORY: u64 = 100 << 20;
pub(crate) const OWN_POLICY: &str = "allkeys-lru";
pub(crate) const OWN_PASSWORD: &str = "owners-password";

const REDIS: &str = "redis:7.4";
const VALKEY: &str = "valkey/valkey:8.1.4";
const BITNAMI: &str = "bitnami/redis:7.0.15";
const STACK: &str = "redis/redis-stack-server:7.2.0-v20";
const BITNAMI_FILE: &str = "/opt/bitnami/redis/mounted-etc/redis.conf";
const BITNAMI_SCRIPT: &str = "/opt/bitnami/scripts/redis/run.sh";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Volume {
    ConfigMap,
    Secret,
    ProjectedSecret,
    Annotation,
    Claim,
    HostPath,
    Nfs,
    Csi,
    Image,
    /// An emptyDir that an init container fills from another volume.
    Copy(&'static Self, Copier),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Copier {
    OneFile,
    WholeFolder,
    /// The entrypoint of an image that Plimsoll doesn't know.
    Unknown,
}

const VOLUMES: [Volume; 15] = [
    Volume::ConfigMap,
    Volume::Secret,
    Volume::ProjectedSecret,
    Volume::Annotation,
    Volume::Claim,
    Volume::HostPath,
    Volume::Nfs,
    Volume::Csi,
    Volume::Image,
    Volume::Copy(&Volume::ConfigMap, Copier::OneFile),
    Volume::Copy(&Volume::Secret, Copier::OneFile),
    Volume::Copy(&Volume::Claim, Copier::OneFile),
    Volume::Copy(&Volume::Secret, Copier::WholeFolder),
    Volume::Copy(&Volume::HostPath, Copier::WholeFolder),
    Volume::Copy(&Volume::Secret, Copier::Unknown),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Mount {
    Folder,
    SubPath,
    SubPathExpr,
    /// A `hostPath` of the file itself.
    HostFile,
}

/// A way to start a server from `file`. In `command`, `args` and `env`, FILE stands for its path.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Start {
    image: &'static str,
    file: &'static str,
    command: &'static [&'static str],
    args: &'static [&'static str],
    env: Option<&'static str>,
    /// True if the file holds options, and not lines.
    has_options: bool,
}

impl Start {
    const fn new(image: &'static str, file: &'static str, args: &'static [&'static str]) -> Self {
        Self { image, file, command: &[], args, env: None, has_options: false }
    }

    const fn script(image: &'static str, file: &'static str, script: &'static [&'static str; 1]) -> Self {
        Self { command: &["sh", "-c"], ..Self::new(image, file, script) }
    }

    const fn with_options(self) -> Self {
        Self { has_options: true, ..self }
    }
}

fn list_starts() -> Vec<Start> {
    let mut starts = Vec::new();
    // Nothing in the second name says that it is a configuration.
    for file in ["/etc/shop/redis.conf", "/auth/settings"] {
        starts.extend([
            Start::new(REDIS, file, &["redis-server", "FILE"]),
            Start::new(VALKEY, file, &["valkey-server", "FILE", "--hz", "20"]),
            Start { command: &["redis-server"], ..Start::new(REDIS, file, &["FILE"]) },
            Start::new(REDIS, file, &["--include", "FILE"]),
            Start::script(REDIS, file, &["exec redis-server FILE"]),
            Start::script(REDIS, file, &["cp FILE /tmp/own.conf && exec redis-server /tmp/own.conf"]),
            Start::script(
                REDIS,
                file,
                &["cat FILE > /tmp/own.conf; echo 'hz 20' >> /tmp/own.conf; redis-server /tmp/own.conf"],
            ),
            Start::script(REDIS, file, &["echo include FILE > /tmp/own.conf; exec redis-server /tmp/own.conf"]),
            Start::script(REDIS, file, &["sed s/HZ/20/ FILE > /tmp/own.conf; exec redis-server /tmp/own.conf"]),
            Start::script(REDIS, file, &["if [ -f FILE ]; then exec redis-server FILE; fi; exec redis-server"]),
            Start::script(REDIS, file, &["cat FILE | redis-server -"]),
            Start::script(REDIS, file, &["exec redis-server - < FILE"]),
            Start::script(REDIS, file, &["exec redis-server $(cat FILE)"]).with_options(),
            Start { env: Some("REDIS_EXTRA_FLAGS_FILE"), ..Start::new(BITNAMI, file, &[]) }.with_options(),
            Start::new("cgr.dev/chainguard/valkey:9.1", file, &["FILE"]),
            Start::script(
                BITNAMI,
                file,
                &["cp FILE /opt/bitnami/redis/etc/redis.conf; /opt/bitnami/scripts/redis/run.sh"],
            ),
        ]);
    }
    starts.extend([
        Start::new(REDIS, "/etc/shop/redis.conf", &["FILE"]),
        Start::new(VALKEY, "/etc/shop/valkey.conf", &["FILE"]),
        Start::new(REDIS, "/etc/shop/redis.conf", &["--include", "/etc/shop/*.conf"]),
        Start::new(BITNAMI, BITNAMI_FILE, &[]),
        Start::new(BITNAMI, BITNAMI_FILE, &[BITNAMI_SCRIPT]),
        Start::new(BITNAMI, "/opt/bitnami/redis/mounted-etc/overrides.conf", &[]),
        Start::new(BITNAMI, "/opt/bitnami/redis/etc/redis.conf", &[]),
        Start::new("bitnami/valkey:8.1", "/opt/bitnami/valkey/mounted-etc/valkey.conf", &[]),
        Start::new(STACK, "/redis-stack.conf", &[]),
        Start::new("eqalpha/keydb:x86_64_v6.3.4", "/etc/keydb/keydb.conf", &[]),
        Start::new("goharbor/redis-photon:v2.13.0", "/etc/redis.conf", &[]),
        Start::new("quay.io/sclorg/redis-7-c9s", "/etc/redis/redis.conf", &[]),
        Start::new("dhi.io/redis:8.8", "/etc/redis/redis.conf", &[]),
    ]);
    starts
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Shape {
    pub(crate) volume: Volume,
    pub(crate) mount: Mount,
    pub(crate) start: Start,
    /// False if the owner sets only the policy and the password.
    pub(crate) has_maxmemory: bool,
}

pub(crate) fn list_shapes() -> Vec<Shape> {
    let mut shapes = Vec::new();
    for start in list_starts() {
        for volume in VOLUMES {
            for mount in [Mount::Folder, Mount::SubPath, Mount::SubPathExpr, Mount::HostFile] {
                let hides_system_folder = mount == Mount::Folder && matches!(split_path(start.file).0, "" | "/etc");
                if !hides_system_folder && (mount != Mount::HostFile || volume == Volume::HostPath) {
                    shapes.extend([true, false].map(|has_maxmemory| Shape { volume, mount, start, has_maxmemory }));
                }
            }
        }
    }
    shapes
}

fn split_path(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap()
}

impl Shape {
    /// Returns true if the node of the tests has its image and its kind of volume.
    pub(crate) fn runs_on_node(&self) -> bool {
        let needs_bitnamis_script = self.start.args.iter().any(|word| word.contains(BITNAMI_SCRIPT));
        [REDIS, VALKEY, BITNAMI, STACK].contains(&self.start.image)
            && !needs_bitnamis_script
            && !matches!(self.volume, Volume::Nfs | Volume::Csi | Volume::Image)
    }

    fn text(&self) -> String {
        let mut lines = vec![format!("maxmemory-policy {OWN_POLICY}"), format!("requirepass {OWN_PASSWORD}")];
        lines.extend(self.has_maxmemory.then(|| format!("maxmemory {}mb", OWN_MAXMEMORY >> 20)));
        if self.start.has_options { format!("--{}\n", lines.join(" --")) } else { lines.join("\n") + "\n" }
    }

    /// Returns the path and the text of the file that a claim or a `hostPath` finds below `host_folder`.
    pub(crate) fn host_file(&self, host_folder: &Path) -> (PathBuf, String) {
        (host_folder.join(split_path(self.start.file).1), self.text())
    }

    /// Returns a ConfigMap, a Secret, and last the Pod. All have this name, and so has the claim that the Pod may need.
    pub(crate) fn list_objects(&self, name: &str, host_folder: &Path) -> [Value; 3] {
        let (folder, key) = split_path(self.start.file);
        let fill = |words: &[&str]| -> Vec<String> {
            words.iter().map(|word| word.replace("FILE", self.start.file)).collect()
        };
        let mount = match self.mount {
            Mount::Folder => json!({"name": "own", "mountPath": folder}),
            Mount::SubPath => json!({"name": "own", "mountPath": self.start.file, "subPath": key}),
            Mount::SubPathExpr => json!({"name": "own", "mountPath": self.start.file, "subPathExpr": "$(KEY)"}),
            Mount::HostFile => json!({"name": "own", "mountPath": self.start.file}),
        };
        let mut env = vec![json!({"name": "KEY", "value": key})];
        env.extend(self.start.env.map(|variable| json!({"name": variable, "value": self.start.file})));
        let memory = json!({"memory": "256Mi"});
        let mut server = json!({"name": "redis", "image": self.start.image, "env": env, "volumeMounts": [mount],
            "resources": {"requests": memory, "limits": memory}});
        for (field, words) in [("command", self.start.command), ("args", self.start.args)] {
            if !words.is_empty() {
                server[field] = fill(words).into();
            }
        }
        let mut pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name},
            "spec": {"containers": [server], "terminationGracePeriodSeconds": 30, "automountServiceAccountToken": false}});
        let mut volumes = vec![self.build_volume(self.volume, "own", name, host_folder)];
        if let Volume::Copy(source, copier) = self.volume {
            volumes.push(self.build_volume(*source, "source", name, host_folder));
            pod["spec"]["initContainers"] = json!([build_init_container(copier, key)]);
        }
        if self.volume == Volume::Annotation {
            pod["metadata"]["annotations"] = json!({"example.com/settings": self.text()});
        }
        pod["spec"]["volumes"] = volumes.into();
        let holder = |kind, field: &str| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name}, field: {key: self.text()}});
        [holder("ConfigMap", "data"), holder("Secret", "stringData"), pod]
    }

    fn build_volume(&self, volume: Volume, volume_name: &str, name: &str, host_folder: &Path) -> Value {
        let key = split_path(self.start.file).1;
        let mut source = match volume {
            Volume::ConfigMap => json!({"configMap": {"name": name}}),
            Volume::Secret => json!({"secret": {"secretName": name, "items": [{"key": key, "path": key}]}}),
            Volume::ProjectedSecret => json!({"projected": {"sources": [{"secret": {"name": name}}]}}),
            Volume::Annotation => {
                let field = json!({"fieldPath": "metadata.annotations['example.com/settings']"});
                json!({"downwardAPI": {"items": [{"path": key, "fieldRef": field}]}})
            }
            Volume::Claim => json!({"persistentVolumeClaim": {"claimName": name}}),
            Volume::HostPath if self.mount == Mount::HostFile => {
                json!({"hostPath": {"path": host_folder.join(key), "type": "File"}})
            }
            Volume::HostPath => json!({"hostPath": {"path": host_folder}}),
            Volume::Nfs => json!({"nfs": {"server": "files.example.com", "path": "/shop"}}),
            Volume::Csi => json!({"csi": {"driver": "secrets.example.com"}}),
            Volume::Image => json!({"image": {"reference": "example.com/settings:1"}}),
            Volume::Copy(..) => json!({"emptyDir": {}}),
        };
        source["name"] = volume_name.into();
        source
    }
}

fn build_init_container(copier: Copier, key: &str) -> Value {
    let mounts = json!([{"name": "source", "mountPath": "/source"}, {"name": "own", "mountPath": "/target"}]);
    let mut container = json!({"name": "copy", "image": REDIS, "volumeMounts": mounts});
    match copier {
        Copier::OneFile => container["command"] = json!(["cp", format!("/source/{key}"), format!("/target/{key}")]),
        Copier::WholeFolder => container["command"] = json!(["cp", "-rL", "/source/.", "/target"]),
        Copier::Unknown => container["image"] = "example.com/copier:1".into(),
    }
    container
}
