//! Determines the workload's purpose, such as cache or queue: the strictest declared purpose, or else the strictest
//! inferred purpose.

use serde_json::Value;

use super::lists::Scene;
use crate::kubernetes::{
    ClientRole, ObjectRef, Pointer, array_at, join_command_and_args_in_lowercase, json, json_member, text_at,
};
use crate::purpose::{
    ClientEvidence, KnownPurpose, PURPOSE, Purpose, PurposeSource, RepositoryEvidence, SettingNameHint,
    infer_purpose_from_server_labels,
};
use crate::rules::define::door::Door;
use crate::rules::finding::cost::MAXMEMORY_POLICY;
use crate::rules::finding::fix::Fix;
use crate::rules::maxmemory::existing_data::has_no_maxmemory;
use crate::workload::{Container, Setting};

const HIDDEN_CLIENT: &str = "a client in another namespace";

impl Scene<'_> {
    pub(crate) fn with_purpose(mut self, purpose: Option<KnownPurpose>) -> Self {
        self.purpose = purpose;
        self
    }

    pub(crate) fn purpose(&self) -> Option<&KnownPurpose> {
        self.purpose.as_ref()
    }

    /// Returns true if advice must not suggest `save ""`: the server is a queue or a store, or the user set
    /// `noeviction`.
    pub(crate) fn must_keep_persistence(&self, server: &Container) -> bool {
        self.purpose().is_some_and(KnownPurpose::is_queue_or_store) || sets_noeviction_explicitly(server)
    }

    /// Returns the fix that sets a server's `maxmemory-policy`. A user who declares the server a cache consents to this
    /// fix even if the server already has data.
    pub(crate) fn advise_eviction_policy(&self, server: &Container, eviction_policy: &str) -> Fix {
        let is_declared =
            self.purpose().is_some_and(|purpose| purpose.is_declared() && purpose.is_cache_by_declaration_or_labels());
        if is_declared && !has_no_maxmemory(server) {
            return self.propose_directive_as_for_new_server(server, MAXMEMORY_POLICY, eviction_policy.into());
        }
        Fix::for_setting_directive(self.context(), server, MAXMEMORY_POLICY, eviction_policy.into(), Vec::new())
    }

    /// Returns the pointers to `plimsoll.dev/purpose` in the workload and its Pod template. `metadata_field` is
    /// `annotations` or `labels`.
    pub(crate) fn find_purpose_key_pointers(&self, metadata_field: &str) -> Vec<Pointer> {
        let mut places = Vec::new();
        for owner in [&Pointer::root(), &self.workload().template] {
            let entries = owner
                .find(self.object())
                .and_then(|owner| json_member(json_member(owner, "metadata")?, metadata_field));
            if entries.is_some_and(|entries| json_member(entries, PURPOSE).is_some()) {
                places.push(owner.key("metadata").key(metadata_field).key(PURPOSE));
            }
        }
        places
    }

    /// Returns the strictest declared purpose. Of equally strict declarations, one that the webhook can see is
    /// preferred.
    pub(crate) fn find_declared_purpose(
        &self,
        by_policy: Option<Purpose>,
        repository: Option<&RepositoryEvidence>,
    ) -> Option<KnownPurpose> {
        let mut declared = Vec::new();
        for place in self.find_purpose_key_pointers("annotations") {
            let value = place.find(self.object()).and_then(|value| value.as_str()?.parse().ok());
            declared.extend(value.map(|value| KnownPurpose::from_declaration(value, PurposeSource::Annotation)));
        }
        declared.extend(by_policy.map(|value| KnownPurpose::from_declaration(value, PurposeSource::Policy)));
        declared.extend(repository.and_then(|repository| repository.declared.clone()));
        KnownPurpose::merge_into_strictest(declared)
    }

    /// Infers the purpose from the labels and, except at admission, from the clients.
    pub(crate) fn infer_purpose(&self, repository: Option<&RepositoryEvidence>) -> Option<KnownPurpose> {
        let mut purposes = Vec::from_iter(self.infer_purpose_from_labels());
        if self.context().door != Door::Admission {
            purposes.extend(self.infer_purposes_from_clients(repository));
            purposes.extend(self.infer_purpose_from_application_in_pod());
            purposes.extend(self.infer_purposes_from_proxied_clients(repository));
        }
        if self.workload().servers().any(sets_noeviction_explicitly) {
            purposes.retain(KnownPurpose::is_queue_or_store);
        }
        KnownPurpose::merge_into_strictest(purposes)
    }

    fn infer_purpose_from_labels(&self) -> Option<KnownPurpose> {
        let labels = [json::at(self.object(), "/metadata/labels").and_then(Value::as_object), self.pod_labels()];
        infer_purpose_from_server_labels(&self.workload().object.name, |key| {
            labels.iter().flatten().find_map(|labels| json::get(labels, key)?.as_str())
        })
    }

    /// Returns the purpose if it requires durable storage under every profile: a queue, or a store with the only copy
    /// of its data.
    pub(crate) fn find_purpose_requiring_durability(&self) -> Option<KnownPurpose> {
        let purpose = self.purpose()?;
        if purpose.value == Purpose::Queue || purpose.only_copy_of.is_some() {
            return Some(purpose.clone());
        }
        // If the labels show that the server has the only copy of its data, declaring it a store does not override
        // that.
        self.infer_purpose_from_labels()
            .filter(|inferred| purpose.is_queue_or_store() && inferred.only_copy_of.is_some())
    }

    /// Describes the harm that key eviction does to the application that ships this server, regardless of any declared
    /// purpose.
    pub(crate) fn describe_eviction_risk(&self) -> Option<&'static str> {
        self.infer_purpose_from_labels()?.eviction_risk
    }

    /// Infers purposes from the clients. A shared server is seldom a cache, and some clients may be unknown. So a cache
    /// is inferred only if the server is named after the application and has no other client.
    fn infer_purposes_from_clients(&self, repository: Option<&RepositoryEvidence>) -> Vec<KnownPurpose> {
        let server = &self.workload().object;
        let clients =
            repository.map_or_else(|| self.list_client_summaries(), |repository| repository.clients.iter().collect());
        let mut purposes = Vec::new();
        let (mut may_be_shared, mut others) = (false, Vec::new());
        for connection in self.select_connections_to_workload(&clients, &[ClientRole::Application, ClientRole::Gateway])
        {
            let client = &connection.from;
            let heuristics = connection
                .mentions
                .iter()
                .filter_map(|mention| client.client.signs.strictest_evidence_for_server_in_setting(&mention.usage));
            let Some(heuristic) = heuristics.max_by_key(|heuristic| heuristic.purpose) else {
                may_be_shared = true;
                others.extend((!self.must_hide_name_in_report(&client.name)).then(|| client.name.to_string()));
                continue;
            };
            may_be_shared |= !heuristic.is_application_name_a_word_of(&server.name)
                && !heuristic.is_application_name_a_word_of(&server.namespace);
            if self.must_hide_name_in_report(&client.name) {
                purposes.push(heuristic.to_inferred_purpose(HIDDEN_CLIENT));
            } else {
                purposes.push(heuristic.to_inferred_purpose(&client.name.to_string()));
            }
        }
        if may_be_shared {
            purposes.retain(KnownPurpose::is_queue_or_store);
        }
        for purpose in &mut purposes {
            purpose.other_clients.clone_from(&others);
        }
        purposes
    }

    fn infer_purposes_from_proxied_clients(&self, repository: Option<&RepositoryEvidence>) -> Vec<KnownPurpose> {
        if let Some(repository) = repository {
            return repository.through_proxies.clone();
        }
        let mut purposes = Vec::new();
        for client in self.list_proxied_clients() {
            if self.must_hide_name_in_report(&client.name) || self.must_hide_name_in_report(&client.proxy) {
                purposes.push(client.sign.to_inferred_purpose(HIDDEN_CLIENT));
            } else {
                purposes.push(client.to_inferred_server_purpose());
            }
        }
        purposes
    }

    /// Returns true if a report must not name `object`, because the server's team may lack access to other namespaces.
    fn must_hide_name_in_report(&self, object: &ObjectRef) -> bool {
        self.context().door == Door::Cluster && object.namespace != self.workload().object.namespace
    }

    /// Infers the purpose from an application container that runs the server as its sidecar.
    fn infer_purpose_from_application_in_pod(&self) -> Option<KnownPurpose> {
        let mut heuristics = ClientEvidence::default();
        for container in array_at(self.pod_spec(), "/containers") {
            if self.workload().redis_containers().all(|redis| redis.name != text_at(container, "/name")) {
                heuristics.try_add_evidence_from_container(
                    text_at(container, "/image"),
                    &join_command_and_args_in_lowercase(container),
                );
            }
        }
        let heuristic = heuristics.strictest_evidence_for_server_in_setting(&SettingNameHint::General)?;
        Some(heuristic.to_inferred_purpose("its own Pod")).filter(KnownPurpose::is_queue_or_store)
    }
}

/// Returns a server's `maxmemory-policy` setting if the policy evicts keys.
pub(crate) fn find_evicting_maxmemory_policy(server: &Container) -> Option<&Setting<String>> {
    let policy = server.config.as_ref()?.maxmemory_policy.value();
    policy.filter(|policy| {
        ["allkeys-", "volatile-"].iter().any(|kind| policy.value.to_ascii_lowercase().starts_with(kind))
    })
}

/// Returns true if the user set `maxmemory-policy noeviction` explicitly, which signals that no key may be lost.
fn sets_noeviction_explicitly(server: &Container) -> bool {
    let policy = server.config.as_ref().and_then(|config| config.maxmemory_policy.value());
    policy.is_some_and(|policy| policy.value.eq_ignore_ascii_case("noeviction"))
}
