//! Lists the subcommands in the help under several headings, because clap offers only one heading for them.

use clap::Command;

struct CommandGroup {
    heading: &'static str,
    common: &'static [&'static str],
    /// The less common commands, which `-h` lists without a description.
    others: &'static [&'static str],
}

const GROUPS: [CommandGroup; 4] = [
    CommandGroup { heading: "Your cluster", common: &["audit", "adopt", "report"], others: &[] },
    CommandGroup {
        heading: "Your files",
        common: &["check", "fix", "init", "size", "explain"],
        others: &["inspect", "rules"],
    },
    CommandGroup {
        heading: "The webhook",
        common: &["try", "policy", "exception", "why"],
        others: &["generate", "self-test", "serve"],
    },
    CommandGroup { heading: "Your shell", common: &[], others: &["completions", "man"] },
];

const TEMPLATE_HEADER: &str = "{about-with-newline}\n{usage-heading} {usage}";

pub(super) fn list_all_commands_in_help(program: Command) -> Command {
    let mut sections = vec![TEMPLATE_HEADER.to_owned()];
    for group in &GROUPS {
        sections.push(format_help_section(&program, group.heading, &[group.common, group.others].concat()));
    }
    sections.push(format_help_section(&program, "Options", &[]) + "\n{options}");
    program.help_template(sections.join("\n\n"))
}

pub(super) fn list_common_commands_in_help(program: Command) -> Command {
    let mut sections = vec![TEMPLATE_HEADER.to_owned()];
    for group in GROUPS.iter().filter(|group| !group.common.is_empty()) {
        sections.push(format_help_section(&program, group.heading, group.common));
    }
    sections.push(format!("`--help` adds {}.", GROUPS.map(|group| group.others).concat().join(", ")));
    program.help_template(sections.join("\n\n"))
}

fn format_help_section(program: &Command, heading: &str, command_names: &[&str]) -> String {
    let header = program.get_styles().get_header();
    let literal = program.get_styles().get_literal();
    let width = program.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let mut lines = vec![format!("{header}{heading}:{header:#}")];
    for name in command_names {
        if let Some(about) = program.find_subcommand(name).and_then(Command::get_about) {
            lines.push(format!("  {literal}{name:width$}{literal:#}  {about}"));
        }
    }
    lines.join("\n")
}
