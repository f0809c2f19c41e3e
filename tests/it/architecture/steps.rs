//! One planner chooses a server's next step, and one printer spells its commands.

use std::fs;

use regex::Regex;

use super::in_module;
use super::source::read_all;

#[test]
fn only_the_printer_spells_a_rollout_or_an_adoption_with_arguments() {
    let spelled = Regex::new(r#"kubectl\S* rollout|"rollout (restart|status|undo)|plimsoll adopt( [^"]|\{)"#).unwrap();
    for text in ["kubectl rollout undo", r#"run("rollout restart")"#, "`plimsoll adopt -A`", "plimsoll adopt{scope}"] {
        assert!(spelled.is_match(text), "{text}");
    }
    let mut spellers = Vec::new();
    for (module, file) in read_all() {
        let text = fs::read_to_string(&file.path).unwrap();
        let lines = text.lines().take_while(|line| *line != "mod tests {");
        if lines.filter(|line| !line.trim_start().starts_with("//")).any(|line| spelled.is_match(line)) {
            spellers.push(module.as_str());
        }
    }
    assert_eq!(spellers, ["command::printer"]);
}

#[test]
fn a_report_chooses_no_step() {
    let chooses = Regex::new(r"\b(choose|Step|Command|Printer)\b|[^t] AuditNextStep \{\s*risk").unwrap();
    assert!(in_module(read_all(), "audit").any(|file| chooses.is_match(&file.code)));
    for file in in_module(read_all(), "report") {
        assert_eq!(chooses.find(&file.code).map(|hit| hit.as_str()), None, "{}", file.path.display());
    }
}
