//! The resources and strategic merge patches of a Kustomize overlay, by the rendered objects that they may describe.

use std::collections::BTreeMap;

use super::layer::YamlLayer;
use super::names::NameIndex;
use crate::kubernetes::ObjectRef;

/// A Kustomize resource or patch, as it is written in the user's files.
pub(crate) struct SourceObject {
    pub(crate) layer: YamlLayer,
    /// The object's name, with the namespace that its kustomizations set.
    pub(crate) name: ObjectRef,
    pub(crate) is_patch: bool,
}

#[derive(Default)]
pub(crate) struct SourceObjects {
    /// The first has the highest precedence.
    all: Vec<SourceObject>,
    resources: NameIndex,
    /// The resources with a variable in their name.
    templated: NameIndex,
    patches: NameIndex,
    /// The patches that name no resource, by kind and namespace. A patch with a `target` may have any name.
    loose: BTreeMap<(String, String), Vec<usize>>,
}

impl SourceObjects {
    pub(crate) fn new(all: Vec<SourceObject>) -> Self {
        let mut objects = Self::default();
        for (position, source) in all.iter().enumerate() {
            let ObjectRef { kind, namespace, name, .. } = &source.name;
            let namespace = if namespace.contains("${") { "" } else { namespace };
            let index = if source.is_patch { &mut objects.patches } else { &mut objects.resources };
            index.insert(kind, namespace, name, position);
            if !source.is_patch && name.contains(['$', '}']) {
                objects.templated.insert(kind, namespace, name, position);
            }
            objects.loose.insert((kind.clone(), namespace.to_owned()), Vec::new());
        }
        for ((kind, namespace), loose) in &mut objects.loose {
            *loose = objects.patches.list_all(kind, namespace);
            loose.retain(|at| objects.resources.list_named(kind, namespace, &all[*at].name.name).is_empty());
        }
        Self { all, ..objects }
    }

    /// Lists the resource and the patches of a rendered object, in their order.
    pub(crate) fn list_resource_and_patches_of(&self, rendered: &ObjectRef) -> Vec<&SourceObject> {
        let ObjectRef { kind, namespace, name, .. } = rendered;
        let name_at = |at: usize| self.all[at].name.name.as_str();
        let rank = |at: &usize| (name_at(*at).len(), *at);
        let base = self.resources.list_within(kind, namespace, name).into_iter().max_by_key(rank).or_else(|| {
            let templated = self.templated.list_all(kind, namespace).into_iter();
            templated.filter(|at| may_render_as_name(name_at(*at), name)).max_by_key(rank)
        });
        let find_loose = |namespace: &str| self.loose.get(&(kind.clone(), namespace.to_owned()));
        let mut found = find_loose(namespace).or_else(|| find_loose("")).cloned().unwrap_or_default();
        if let Some(base) = base {
            found.extend(self.resources.list_named(kind, namespace, name_at(base)));
            found.extend(self.patches.list_named(kind, namespace, name_at(base)));
        }
        found.sort_unstable();
        found.into_iter().map(|at| &self.all[at]).collect()
    }
}

/// Returns true if `written_name` may become `rendered_name` through a prefix, a suffix or variables such as `${APP}`.
pub(crate) fn may_render_as_name(written_name: &str, rendered_name: &str) -> bool {
    let mut literals = written_name.split("${").map(|part| part.split_once('}').map_or(part, |(_, literal)| literal));
    !written_name.is_empty() && literals.all(|literal| rendered_name.contains(literal))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::{ObjectRef, SourceObject, SourceObjects, YamlLayer};

    #[test]
    fn lists_the_longest_base_with_its_patches_and_those_that_name_no_resource() {
        let service = |namespace: &str, name: &str| ObjectRef::new("v1", "Service", namespace, name);
        let patches = [("", "cart"), ("", "any"), ("", "cart-1")].map(|name| (name, true));
        let resources = [("shop", "cart"), ("shop", "cart-1"), ("${NS}", "${APP}-db")].map(|name| (name, false));
        let mut all = Vec::new();
        for ((namespace, name), is_patch) in patches.into_iter().chain(resources) {
            all.push(SourceObject {
                layer: YamlLayer::new(Arc::default(), None),
                name: service(namespace, name),
                is_patch,
            });
        }
        let objects = SourceObjects::new(all);
        let list = |namespace: &str, name: &str| -> Vec<String> {
            let sources = objects.list_resource_and_patches_of(&service(namespace, name));
            sources.iter().map(|source| source.name.name.clone()).collect()
        };
        assert_eq!(list("shop", "prod-cart-1"), ["any", "cart-1", "cart-1"]);
        assert_eq!(list("other", "web-db"), ["cart", "any", "cart-1", "${APP}-db"]);
    }
}
