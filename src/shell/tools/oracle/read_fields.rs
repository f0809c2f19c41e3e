use proptest::prelude::*;

use super::{arbitrary_known_text, check_samples_and_assert_enough_results_known, run_in_real_shells};
use crate::shell::dialect::Dialect;
use crate::shell::tools::read_fields::{split_line_into_fields, split_line_into_one_value_per_variable};

const PIECES: &[&str] = &["a", "b", " ", "  ", "\t", ":", ",", "=", "x y"];

#[test]
fn read_assigns_the_same_fields_as_the_shells() {
    let ifs = prop::sample::select(&[" \t\n", ":", ", ", "=", " ", ","][..]);
    check_samples_and_assert_enough_results_known(
        (arbitrary_known_text(PIECES, 8), ifs, 1..4_usize),
        100,
        |(line, ifs, count)| {
            let names = ["one", "two", "three"].get(..count).unwrap().join(" ");
            let script = format!("IFS=$2 read -r {names} <<E\n$1\nE\nprintf '%s|' \"$one\" \"$two\" \"$three\"");
            let mut values = split_line_into_one_value_per_variable(&line, ifs, count);
            values.resize(3, String::new());
            for real in run_in_real_shells(Dialect::Posix, &script, &[&line, ifs]) {
                assert_eq!(real.output.unwrap(), format!("{}|", values.join("|")), "{line:?} {ifs:?} {count}");
            }
            let script = "IFS=$2 read -ra all <<< \"$1\"; printf '%s|' \"${all[@]}\"";
            let fields: String = split_line_into_fields(&line, ifs).iter().map(|field| format!("{field}|")).collect();
            for real in run_in_real_shells(Dialect::Bash, script, &[&line, ifs]) {
                let output = real.output.unwrap();
                assert_eq!(if fields.is_empty() { "|" } else { &fields }, output, "{line:?} {ifs:?}");
            }
            Some(true)
        },
    );
}
