//! The released report types can't grow, so the program does not work with them.

use regex::Regex;

use super::source::read_all;

const RELEASED: [&str; 3] = ["Report", "ReportedWorkload", "LocatedFinding"];

#[test]
fn released_report_types_stay_in_their_file() {
    let files = read_all();
    let in_path = Regex::new(&format!(r"\b(crate::report|super|released)::({})\b", RELEASED.join("|"))).unwrap();
    assert!(in_path.is_match("crate::report::Report::default()") && !in_path.is_match("crate::report::ReportText"));
    for name in RELEASED {
        assert!(files["report::released"].defines.contains(name), "{name}");
    }
    for (module, file) in files {
        for used in &file.uses {
            let is_released = used.path.last().is_some_and(|name| RELEASED.contains(&name.as_str()));
            assert!(
                !is_released || (module == "report" && used.is_offered),
                "{module} imports {}",
                used.path.join("::")
            );
        }
        assert_eq!(in_path.find(&file.code).map(|hit| hit.as_str()), None, "{module}");
    }
}
