//! How the containers of a workload start, kept for as long as nothing changes that this depends on.
//!
//! To follow start scripts is most of the work of a reading. Between two readings of one workload other things change, as a
//! rule: amounts of memory, our own notes in its annotations, a Service or claim that was looked up meanwhile.

use std::sync::Arc;

use serde_json::Value;

use super::model_diff::start_alike;
use super::start::Startup;
use super::start::entrypoint::Process;
use super::start::environment::Environment;
use crate::budget::Balance;
use crate::kubernetes::{Inventory, Lookup, Recorder, Seen, json};

/// What a look-up saw, to be kept.
pub(super) type Answer = (Lookup, Seen<Vec<Arc<Value>>>);

/// How the containers of a workload start, with all that this was followed from but the object itself.
#[derive(Debug)]
pub(super) struct Starts {
    /// Of each container that was declared, in order.
    pub(super) processes: Vec<(Environment, Process)>,
    /// What following them left of the budget.
    pub(super) balance: Balance,
    /// What was looked up.
    answers: Vec<Answer>,
    /// What of that the model needs.
    needed: Vec<Lookup>,
    /// The memory that the processes take, in bytes.
    pub(super) bytes: usize,
}

impl Starts {
    /// Keeps how containers start. `asked` is all that was looked up so far, `needed` what of it the model needs.
    pub(super) fn keep(followed: &[Startup], balance: Balance, (asked, needed): (&Recorder, &Recorder)) -> Self {
        let bytes = followed.iter().map(|start| start.environment.size() + start.process.size()).sum();
        let processes = followed.iter().map(|start| (start.environment.clone(), start.process.clone())).collect();
        let mut answers = Vec::new();
        for lookup in asked.references() {
            let seen = asked.answer(&lookup);
            answers.push((lookup, seen));
        }
        Self { processes, balance, answers, needed: needed.references(), bytes }
    }

    /// Whether the containers of `after` start so, where this was followed from `before`, an object of the same name.
    pub(super) fn hold_for(&self, (before, after): (&Value, &Value), inventory: &dyn Inventory) -> bool {
        start_alike(before, after) && self.answers.iter().all(|answer| is_answered_so(answer, inventory))
    }

    /// Asks for what was looked up: a reading has to say what it depends on.
    pub(super) fn ask_again(&self, asked: &Recorder, needed: &Recorder) {
        for (lookup, _) in &self.answers {
            asked.note(lookup);
        }
        for lookup in &self.needed {
            needed.note(lookup);
        }
    }
}

/// Whether a look-up sees what it saw.
pub(super) fn is_answered_so((lookup, before): &Answer, inventory: &dyn Inventory) -> bool {
    match (inventory.look(lookup), before) {
        (Seen::Found(now), Seen::Found(before)) => {
            let mut pairs = now.iter().zip(before);
            now.len() == before.len() && pairs.all(|(now, before)| Arc::ptr_eq(now, before) || json::equal(now, before))
        }
        (Seen::Absent, Seen::Absent) => true,
        (Seen::Unknown(now), Seen::Unknown(before)) => now == *before,
        _ => false,
    }
}
