//! What a step came to, held against what is right.

use super::life::Step;
use super::walk::Outcome;
use crate::support::warning::reports_unfixed;

/// What is right once a step is done: what the step says, else what was right before it.
#[derive(Debug, Clone, Default)]
pub(super) struct Right {
    maxmemory: String,
    request: String,
}

impl Right {
    pub(super) fn after(mut self, step: &Step) -> Self {
        if let Some(maxmemory) = &step.maxmemory {
            self.maxmemory.clone_from(maxmemory);
        }
        if let Some(request) = &step.request {
            self.request.clone_from(request);
        }
        self
    }

    /// What is wrong, one sentence each; nothing where all is as it should be.
    pub(super) fn judge(&self, step: &Step, with: &Outcome, without: &Outcome) -> Vec<String> {
        let mut wrong = Vec::new();
        // Without Plimsoll a Redis may start and end again for ever: that one counts as started.
        let is_ours = with.started > without.started && !without.observed.is_broken;
        if is_ours != step.restart.is_some() {
            wrong.push(format!("{} Redis started, {} without Plimsoll", with.started, without.started));
        }
        if !without.ran.ok {
            wrong.push(format!("it fails without Plimsoll: {}", self::answer(without)));
        }
        if with.observed.is_broken {
            wrong.push("its Redis no longer starts".to_owned());
        }
        let answer = answer(with);
        match &step.refused {
            Some(words) if with.ran.ok || !answer.contains(words) => {
                wrong.push(format!("it is not refused with `{words}`:\n{answer}"));
            }
            None if with.ran.ok != without.ran.ok => {
                let verb = |outcome: &Outcome| if outcome.ran.ok { "succeeds" } else { "fails" };
                wrong.push(format!("it {}, and {} without Plimsoll:\n{answer}", verb(with), verb(without)));
            }
            _ => {}
        }
        for (pod, server) in &with.observed.servers {
            let found = size(server.maxmemory);
            if found != self.maxmemory {
                wrong.push(format!("{pod} has maxmemory {found}, not {}", self.maxmemory));
            }
        }
        if with.observed.request != self.request {
            wrong.push(format!("the memory request is {}, not {}", with.observed.request, self.request));
        }
        for words in step.told.iter().filter(|words| !answer.contains(*words)) {
            wrong.push(format!("the answer does not say `{words}`:\n{answer}"));
        }
        wrong
    }
}

/// An amount as redis.conf writes it; `none` for a server without maxmemory.
pub(super) fn size(bytes: u64) -> String {
    const MIB: u64 = 1024 * 1024;
    match bytes {
        0 => "none".to_owned(),
        _ if bytes.is_multiple_of(MIB) => format!("{}mb", bytes / MIB),
        _ => bytes.to_string(),
    }
}

fn answer(outcome: &Outcome) -> String {
    format!("{}{}", outcome.ran.stdout, outcome.ran.stderr)
}

/// The rules that denied something.
pub(super) fn denials(outcome: &Outcome) -> Vec<String> {
    let answer = answer(outcome);
    let told = answer.split("denied the request: ").skip(1);
    told.filter_map(|rest| Some(rest.split_once(':')?.0.lines().last()?.trim().to_owned())).collect()
}

/// The rules that warned of something that Plimsoll did not put right, each once.
pub(super) fn warnings(outcome: &Outcome) -> Vec<String> {
    let answer = answer(outcome).replace("Warning: Plimsoll: ", "Warning: ");
    let mut rules = Vec::new();
    for line in answer.lines().filter(|line| reports_unfixed(line)) {
        let Some((rule, _)) = line.split_once("Warning: ").and_then(|(_, told)| told.split_once(':')) else { continue };
        if !rule.contains(' ') && !rules.iter().any(|known| known == rule) {
            rules.push(rule.to_owned());
        }
    }
    rules
}
