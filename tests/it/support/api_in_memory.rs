//! Whole admission reviews with their field managers, against objects in memory.

use std::sync::Arc;
use std::time::Duration;

use plimsoll::admission::Reviewer;
use plimsoll::engine::{Hook, usual_user};
use plimsoll::kubernetes::{MemoryLookups, ObjectRef};
use plimsoll::policy::Policies;
use serde_json::{Value, json};
use tokio::runtime::Runtime;

use super::statefulset::in_namespace;

pub(crate) struct ApiInMemory {
    objects: Arc<MemoryLookups>,
    reviewer: Reviewer,
    runtime: Runtime,
}

/// A request, apart from its object.
#[derive(Default, Clone, Copy)]
pub(crate) struct Call<'a> {
    pub(crate) old: Option<&'a Value>,
    pub(crate) manager: Option<&'a str>,
    pub(crate) subresource: Option<&'a str>,
    pub(crate) user: Option<&'a str>,
}

#[derive(Debug)]
pub(crate) struct Admitted {
    pub(crate) object: Value,
    pub(crate) denial: Option<String>,
    pub(crate) warnings: Vec<String>,
}

impl<'a> Call<'a> {
    pub(crate) fn update(old: &'a Value, manager: &'a str) -> Self {
        Self { old: Some(old), manager: Some(manager), ..Self::default() }
    }
}

impl ApiInMemory {
    pub(crate) fn new(policies: Policies) -> Self {
        let objects = Arc::new(MemoryLookups::new(Vec::new()));
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        Self { reviewer: Reviewer::new(policies, objects.clone()), objects, runtime }
    }

    /// Stores an object in the namespace `shop`, without a review.
    pub(crate) fn put(&self, object: &Value) {
        self.objects.put(Arc::new(in_namespace(object.clone(), "shop")));
    }

    /// Calls both webhooks. It stores nothing.
    pub(crate) fn admit(&self, object: &Value, call: Call) -> Admitted {
        let mut mutated = self.ask(Hook::Mutate, object, call);
        if let Some(status) = call.old.and_then(|old| old.get("status")) {
            mutated.object["status"] = status.clone();
        }
        let validated = self.ask(Hook::Validate, &mutated.object, call);
        Admitted { warnings: [mutated.warnings, validated.warnings].concat(), ..validated }
    }

    pub(crate) fn ask(&self, hook: Hook, object: &Value, call: Call) -> Admitted {
        let mut object = in_namespace(object.clone(), "shop");
        let name = ObjectRef::of(&object);
        let user = call.user.map(str::to_owned).or_else(|| usual_user(&object)).unwrap_or_else(|| "jane".to_owned());
        let review = json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": {
            "uid": "1", "operation": if call.old.is_some() { "UPDATE" } else { "CREATE" },
            "kind": {"group": name.group(), "version": name.api_version.rsplit('/').next(), "kind": name.kind},
            "namespace": "shop", "name": name.name, "subResource": call.subresource, "userInfo": {"username": user},
            "options": call.manager.map_or(json!({}), |manager| json!({"fieldManager": manager})),
            "object": object, "oldObject": call.old,
        }});
        let answer =
            self.runtime.block_on(self.reviewer.answer(hook, review.to_string().as_bytes(), Duration::from_mins(1)));
        let response = serde_json::from_slice::<Value>(&answer.unwrap()).unwrap()["response"].take();
        if let Some(patch) = response["patch"].as_str() {
            let patch = base64::Engine::decode(&base64::prelude::BASE64_STANDARD, patch).unwrap();
            json_patch::patch(&mut object, &serde_json::from_slice::<json_patch::Patch>(&patch).unwrap()).unwrap();
        }
        Admitted {
            object,
            denial: (response["allowed"] == false).then(|| response["status"]["message"].as_str().unwrap().to_owned()),
            warnings: serde_json::from_value(response["warnings"].clone()).unwrap_or_default(),
        }
    }
}
