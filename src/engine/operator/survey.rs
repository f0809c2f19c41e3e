//! Runs the rules on all components of a resource, and fits their fixes to its fields.

use serde_json::Value;

use super::found::Found;
use super::part::Part;
use super::state::State;
use crate::engine::capacity::running::Running;
use crate::engine::findings::derivation::derivation_for;
use crate::operators::Field;
use crate::patch::ownership::owned::list_values;
use crate::patch::resource::{Entries, Marked};
use crate::patch::{Key, Mark};
use crate::rules::maxmemory::size::{self, MAXMEMORY};
use crate::rules::{Context, Door};

impl<'a> State<'a> {
    /// Lists the findings on `parts`, the components of `resource`, with places and fixes in the terms of the resource.
    /// `marked` names the values that count as owned.
    pub(super) fn survey(&self, resource: &Value, parts: &[Part], marked: &Marked) -> Vec<Found<'a>> {
        let mut found = Vec::new();
        for (index, part) in parts.iter().enumerate() {
            self.survey_part(&mut found, resource, (index, part), marked);
        }
        self.share_directives(&mut found, resource, parts);
        for one in &mut found {
            self.bound_live_field(one, resource, parts, marked);
            self.respect_ceiling(one, resource, parts);
        }
        found.retain_mut(|one| self.defer_advice(one, (resource, parts), marked));
        self.check_quotas(&mut found, resource, parts);
        let mut located = Vec::with_capacity(found.len());
        for mut one in found {
            let Some(part) = parts.get(one.part) else { continue };
            one.finding = part.locate(one.finding);
            one.describe_fix(self.writer, resource, part);
            if self.door == Door::Admission {
                one.shorten();
            }
            located.push(one);
        }
        located
    }

    /// Lists the components that read a field, each with its index.
    pub(super) fn readers<'p>(&self, resource: &Value, parts: &'p [Part], field: &Field) -> Vec<(usize, &'p Part)> {
        parts.iter().enumerate().filter(|(_, part)| self.writer.reads(resource, part.name(), field)).collect()
    }

    fn survey_part(
        &self,
        found: &mut Vec<Found<'a>>,
        resource: &Value,
        (index, part): (usize, &Part),
        marked: &Marked,
    ) {
        let policy = self.policy_of(resource, part);
        let old = self.old_part(part.name());
        let [owned, waiting] = [&marked.owned, &marked.waiting].map(|entries| self.mark_of(resource, part, entries));
        let context = Context::new(self.door, self.past.lifecycle, derivation_for(policy, resource))
            .owned(list_values(&owned, &waiting))
            .old(old.map(|old| &old.model))
            .data_holder(self.past.leftover.clone());
        let mut findings = part.evaluate(policy, &context, self.surroundings);
        let stored = old.map(|old| {
            let mut object = Value::clone(old.object());
            owned.write(&mut object);
            object
        });
        let running = stored.as_ref().map(|stored| Running::new(policy, stored, resource, None));
        if let Some(running) = &running {
            running.withhold(&mut findings, part.object());
        }
        for finding in findings {
            let is_excused = running.as_ref().is_some_and(|running| running.excuses(&finding, part.object()));
            let mut one = Found { part: index, policy, finding, writes: Vec::new(), is_excused, held_back: None };
            one.choose_fields(self.writer, resource, part);
            one.respect_written_lines(resource, part);
            found.push(one);
        }
    }

    /// Translates the entries that a component reads, or read when they were written, to the keys of its container.
    fn mark_of(&self, resource: &Value, part: &Part, entries: &Entries) -> Mark {
        let mut mark = Mark::default();
        let Some(container) = part.container() else { return mark };
        for (field, entry) in entries {
            if self.stored.into_iter().chain([resource]).any(|state| self.writer.reads(state, part.name(), field)) {
                let key = Key { container: container.name.clone(), path: field.container_path() };
                mark.entries.insert(key, entry.clone());
            }
        }
        mark
    }

    /// Gives components that share a directive one value. It becomes advice unless all of them ask for it, since it would
    /// override what the others have. So does a maxmemory under different limits: no value fits them all.
    fn share_directives(&self, found: &mut [Found], resource: &Value, parts: &[Part]) {
        let mut fields: Vec<Field> =
            found.iter().flat_map(|one| &one.writes).map(|write| write.field.clone()).collect();
        fields.sort();
        fields.dedup();
        for field in fields.iter().filter(|field| field.via().is_some()) {
            let mut sharing: Vec<&mut Found> = found.iter_mut().filter(|one| one.writes_to(field)).collect();
            let writes = sharing.iter().filter_map(|one| one.writes.first());
            let lowest = writes.min_by_key(|write| write.maxmemory()).cloned();
            let readers = self.readers(resource, parts, field);
            let other = readers.iter().find(|(index, _)| sharing.iter().all(|one| one.part != *index));
            for one in &mut sharing {
                let limit = parts.get(one.part).and_then(Part::limit_bytes);
                let unlike = readers.iter().find(|(_, part)| field.name() == MAXMEMORY && part.limit_bytes() != limit);
                match other.or(unlike) {
                    Some((_, other)) => one.advise(&format!(
                        "{} would set it for {} too, so use the role's additionalRedisConfig",
                        field.path(),
                        other.name()
                    )),
                    None => one.writes = Vec::from_iter(lowest.clone()),
                }
            }
        }
    }

    /// Turns a maxmemory into advice if the operator would refuse the resource for it.
    fn respect_ceiling(&self, one: &mut Found, resource: &Value, parts: &[Part]) {
        let Some(write) = one.writes.first() else { return };
        let ceiling = self.writer.ceiling(resource, &write.field);
        if let Some(ceiling) = ceiling.filter(|ceiling| write.maxmemory() > Some(*ceiling)) {
            let (most, path) = (size::about(ceiling), write.field.path());
            let is_freshworks = parts.get(one.part).is_some_and(Part::is_freshworks);
            let bound = if is_freshworks { "Freshworks' operator refuses over" } else { "Plimsoll writes at most" };
            one.advise(&format!("first raise the memory request: {bound} {most} in {path}"));
        }
    }
}
