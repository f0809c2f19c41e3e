//! One server with its owner's manifests, and the requests that the usual tools send for it.

use std::cell::RefCell;

use serde_json::{Value, json};

use crate::support::answers::Answers;
use crate::support::api_in_memory::{Admitted, ApiInMemory, Call};
use crate::support::plans::{child_of, writing_to};
use crate::support::settings::TestSettings;
use crate::support::statefulset::{headless_service, read_memory, statefulset};

const CONTAINER: &str = "/spec/template/spec/containers/0";

/// What the owner writes. Sizes are in MiB.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Manifest {
    pub(super) is_deployment: bool,
    pub(super) has_volume: bool,
    pub(super) limit: Option<u64>,
    pub(super) request: Option<u64>,
    pub(super) maxmemory: Option<u64>,
    pub(super) patch_release: u32,
    pub(super) image: Image,
    pub(super) unread: Unread,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Image {
    /// The official image, with its program in `args`.
    #[default]
    Redis,
    /// These images run their default command.
    BareRedis,
    Valkey,
    Bitnami,
    /// Copies that no entry of `images` names.
    Copy,
    HardenedCopy,
}

/// A source of settings that Plimsoll can't read. None of them has a maxmemory.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Unread {
    #[default]
    Nothing,
    File,
    Variable,
    EnvFrom,
}

impl Manifest {
    pub(super) fn store(limit: u64) -> Self {
        Self { has_volume: true, limit: Some(limit), request: Some(limit), ..Self::default() }
    }

    pub(super) fn build(self) -> Value {
        let (repository, program, file, variable) = match self.image {
            Image::Redis | Image::BareRedis => ("redis:7.4", "redis-server", "/etc/shop/redis.conf", "FLAGS"),
            Image::Valkey => ("valkey/valkey:8.1", "valkey-server", "/etc/shop/valkey.conf", "VALKEY_EXTRA_FLAGS"),
            Image::Bitnami => {
                ("bitnami/redis:7.4", "", "/opt/bitnami/redis/mounted-etc/redis.conf", "REDIS_EXTRA_FLAGS")
            }
            Image::Copy => ("registry.example.com/redis:7.4", "", "/etc/shop/redis.conf", "FLAGS"),
            Image::HardenedCopy => ("example/dhi-redis:7.4", "", "/etc/shop/redis.conf", "FLAGS"),
        };
        let mut args = match self.unread {
            Unread::File if !program.is_empty() => vec![program.to_owned(), file.to_owned()],
            Unread::Variable if program == "redis-server" => {
                vec![program.to_owned(), "--hz".into(), "20".into(), "$(FLAGS)".into()]
            }
            _ if self.image == Image::Redis => vec![program.to_owned()],
            _ => Vec::new(),
        };
        args.extend(self.maxmemory.iter().flat_map(|mib| ["--maxmemory".to_owned(), format!("{mib}mb")]));
        let mut resources = json!({});
        for (field, amount) in [("limits", self.limit), ("requests", self.request)] {
            if let Some(mib) = amount {
                resources[field] = json!({"memory": format!("{mib}Mi")});
            }
        }
        let mut set = statefulset("cart").namespace("shop").image(&format!("{repository}.{}", 11 + self.patch_release));
        set = set.container("resources", resources);
        if !args.is_empty() {
            set = set.container("args", json!(args));
        }
        set = match self.unread {
            Unread::Nothing => set,
            Unread::File => set.file("settings", file, json!({"secret": {"secretName": "cart"}})),
            Unread::Variable => {
                let source = json!({"secretKeyRef": {"name": "cart", "key": "flags"}});
                set.container("env", json!([{"name": variable, "valueFrom": source}]))
            }
            Unread::EnvFrom => set.container("envFrom", json!([{"secretRef": {"name": "cart"}}])),
        };
        if self.has_volume {
            set = set.volume("data", "/data", json!({"persistentVolumeClaim": {"claimName": "data"}}));
        }
        if !self.is_deployment {
            return set.build();
        }
        let mut deployment = set.build_as("Deployment");
        deployment["spec"]["strategy"] = json!({"type": "Recreate"});
        deployment
    }
}

/// The memory of a Pod in MiB.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Memory {
    pub(super) limit: Option<u64>,
    pub(super) request: Option<u64>,
    pub(super) maxmemory: Option<u64>,
}

impl Memory {
    pub(super) fn of(pod: &Value) -> Self {
        let [limit, request, maxmemory] = read_memory(pod).map(|text| {
            let number: u64 = text.trim_end_matches(char::is_alphabetic).parse().ok()?;
            Some(if text.ends_with("Gi") || text.ends_with("gb") { number * 1024 } else { number })
        });
        Self { limit, request: request.or(limit), maxmemory }
    }
}

pub(super) struct Site {
    pub(super) api: ApiInMemory,
    pub(super) stored: Value,
    /// The manifests that were deployed, and the objects that each rollout replaced; the oldest first.
    pub(super) manifests: Vec<Manifest>,
    revisions: Vec<Value>,
    pub(super) answers: RefCell<Answers>,
}

impl Site {
    /// A server that ran before the webhook.
    pub(super) fn running(settings: TestSettings, write_to: &str, manifest: Manifest) -> Self {
        let api = ApiInMemory::new(writing_to(settings, write_to));
        api.put(&headless_service("cart"));
        let mut site = Self {
            api,
            stored: manifest.build(),
            manifests: vec![manifest],
            revisions: Vec::new(),
            answers: RefCell::default(),
        };
        site.set_ready_pods(1);
        site
    }

    pub(super) fn created(write_to: &str, manifest: Manifest) -> Self {
        let mut site = Self::running(TestSettings::recommended(), write_to, manifest);
        let created = site.api.admit(&manifest.build(), Call::default());
        assert_eq!(created.denial, None);
        site.stored = created.object;
        site.set_ready_pods(1);
        site
    }

    pub(super) fn adopted(write_to: &str, manifest: Manifest) -> Self {
        let mut site = Self::running(TestSettings::recommended(), write_to, manifest);
        site.adopt();
        site
    }

    pub(super) fn set_ready_pods(&mut self, ready: u32) {
        self.stored["status"] =
            json!({"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1, "readyReplicas": ready});
        self.api.put(&self.stored);
    }

    pub(super) fn manifest(&self) -> Manifest {
        *self.manifests.last().unwrap()
    }

    /// Writes what `adopt --apply --now` does for 20 MiB of data.
    pub(super) fn adopt(&mut self) {
        let limit = self.manifest().limit;
        let maxmemory = match limit {
            Some(256) => 116,
            Some(1024) => 481,
            _ => 238,
        };
        if limit.is_none() {
            let status = json!({"name": "redis", "state": {"running": {"startedAt": "2020-01-01T00:00:00Z"}}});
            self.api.put(&json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "cart-0"},
                "spec": {"nodeName": "a"}, "status": {"phase": "Running", "containerStatuses": [status]}}));
        }
        let measured = json!({"v": 1, "time": jiff::Timestamp::now(), "data": {"redis": 20 << 20}, "annotated": true,
            "limits": if limit.is_some() { json!({}) } else { json!({"redis": 512 << 20}) },
            "set": [{"pod": "cart-0", "container": "redis", "run": "1", "bytes": maxmemory << 20}]});
        self.annotate(
            "plimsoll-adopt",
            &json!({"plimsoll.dev/adopt": "true", "plimsoll.dev/measured": measured.to_string()}),
        );
    }

    pub(super) fn annotate(&mut self, manager: &str, annotations: &Value) -> Admitted {
        let mut object = self.stored.clone();
        json_patch::merge(&mut object, &json!({"metadata": {"annotations": annotations}}));
        self.update(&object, manager)
    }

    /// Sends the result of a three-way merge, as kubectl, a server-side apply and Helm make it.
    pub(super) fn apply(&mut self, manifest: Manifest, manager: &str) -> Admitted {
        let mut object = self.stored.clone();
        let container = object.pointer_mut(CONTAINER).unwrap();
        for (field, last) in [("limits", self.manifest().limit), ("requests", self.manifest().request)] {
            if last.is_some() {
                json_patch::merge(container, &json!({"resources": {field: null}}));
            }
        }
        let (last, next) = (self.manifest().build(), manifest.build());
        for field in ["args", "env", "envFrom", "volumeMounts"] {
            if last.pointer(CONTAINER).unwrap().get(field).is_some() {
                json_patch::merge(container, &json!({field: null}));
            }
        }
        json_patch::merge(container, next.pointer(CONTAINER).unwrap());
        json_patch::merge(
            &mut object["spec"]["template"]["spec"],
            &json!({"volumes": next["spec"]["template"]["spec"]["volumes"]}),
        );
        if manager == "kubectl-client-side-apply" {
            object["metadata"]["annotations"]["kubectl.kubernetes.io/last-applied-configuration"] =
                manifest.build().to_string().into();
        }
        let admitted = self.update(&object, manager);
        self.manifests.extend(admitted.denial.is_none().then_some(manifest));
        admitted
    }

    pub(super) fn replace(&mut self, manager: &str) -> Admitted {
        self.update(&self.manifest().build(), manager)
    }

    pub(super) fn restart(&mut self) -> Admitted {
        let mut object = self.stored.clone();
        object["spec"]["template"]["metadata"]["annotations"]["kubectl.kubernetes.io/restartedAt"] =
            self.revisions.len().to_string().into();
        self.update(&object, "kubectl-rollout")
    }

    pub(super) fn undo(&mut self) -> Admitted {
        let mut object = self.stored.clone();
        if let Some(revision) = self.revisions.last() {
            object["spec"]["template"] = revision["spec"]["template"].clone();
            if self.manifest().is_deployment {
                object["metadata"] = revision["metadata"].clone();
            }
        }
        self.update(&object, "kubectl")
    }

    fn update(&mut self, object: &Value, manager: &str) -> Admitted {
        let admitted = self.api.admit(object, Call::update(&self.stored, manager));
        self.answers.get_mut().add(&admitted.object, admitted.denial.as_deref());
        if admitted.denial.is_none() {
            let old = std::mem::replace(&mut self.stored, admitted.object.clone());
            self.revisions.extend((old["spec"] != self.stored["spec"]).then_some(old));
            self.api.put(&self.stored);
        }
        admitted
    }

    /// Returns the Pod that the controller sends.
    pub(super) fn pod_from_template(&self) -> Value {
        let mut pod = child_of(&self.stored);
        pod["metadata"]["ownerReferences"][0]["name"] = "cart".into();
        if self.manifest().is_deployment {
            pod["metadata"]["ownerReferences"][0]["kind"] = "ReplicaSet".into();
            let mut set = self.stored.clone();
            set["kind"] = "ReplicaSet".into();
            set["metadata"]["ownerReferences"] =
                json!([{"apiVersion": "apps/v1", "kind": "Deployment", "name": "cart", "controller": true}]);
            self.api.put(&set);
        }
        // The API server copies a limit to a missing request.
        if let Some(mib) = Memory::of(&pod).request {
            pod["spec"]["containers"][0]["resources"]["requests"]["memory"] = format!("{mib}Mi").into();
        }
        pod
    }

    #[track_caller]
    pub(super) fn admit_pod(&self, pod: &Value) -> Value {
        let admitted = self.api.admit(pod, Call::default());
        assert_eq!(admitted.denial, None);
        self.answers.borrow_mut().add(&admitted.object, None);
        admitted.object
    }

    pub(super) fn next_pod(&self) -> Value {
        self.admit_pod(&self.pod_from_template())
    }
}
