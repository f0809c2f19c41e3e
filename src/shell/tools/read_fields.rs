//! Splits a line into the values that the shell's `read` assigns to its variables.

/// Splits `line` into one value for each variable of `read`. The last variable gets the whole remainder of the line.
pub(crate) fn split_line_into_one_value_per_variable(line: &str, ifs: &str, variable_count: usize) -> Vec<String> {
    let is_blank = |character: char| character.is_ascii_whitespace() && ifs.contains(character);
    let mut rest = line.trim_start_matches(is_blank);
    let mut values = Vec::new();
    for _ in 1..variable_count {
        let (field, after) = split_off_first_field(rest, ifs);
        values.push(field.to_owned());
        rest = after;
    }
    let rest = rest.trim_end_matches(is_blank);
    // If only one field remains, `read` drops the delimiter that follows the field.
    let (field, after) = split_off_first_field(rest, ifs);
    values.push(if after.is_empty() { field } else { rest }.to_owned());
    values
}

/// Splits `line` into all of its fields, as `read -a` does.
pub(crate) fn split_line_into_fields(line: &str, ifs: &str) -> Vec<String> {
    let mut rest = line.trim_matches(|character: char| character.is_ascii_whitespace() && ifs.contains(character));
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let (field, after) = split_off_first_field(rest, ifs);
        fields.push(field.to_owned());
        rest = after;
    }
    fields
}

/// Returns the first field and the text after its delimiter. A delimiter is IFS whitespace around at most one other IFS
/// character.
fn split_off_first_field<'l>(line: &'l str, ifs: &str) -> (&'l str, &'l str) {
    let is_blank = |character: char| character.is_ascii_whitespace() && ifs.contains(character);
    let end = line.find(|character| ifs.contains(character)).unwrap_or(line.len());
    let (field, after) = line.split_at(end);
    let after = after.trim_start_matches(is_blank);
    let mut characters = after.chars();
    match characters.next() {
        Some(character) if ifs.contains(character) => (field, characters.as_str().trim_start_matches(is_blank)),
        _ => (field, after),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn assigns_the_rest_of_the_line_to_the_last_variable() {
        for (line, ifs, values) in [
            ("1,2,3", ",", ["1", "2,3"]),
            ("1,2,", ",", ["1", "2"]),
            ("1,2,,", ",", ["1", "2,,"]),
            (",1", ",", ["", "1"]),
            (" a  b c  ", " ", ["a", "b c"]),
            ("a , b ,", ", ", ["a", "b"]),
            ("k=v=", "=", ["k", "v"]),
            ("", ":", ["", ""]),
        ] {
            assert_eq!(split_line_into_one_value_per_variable(line, ifs, 2), values, "{line:?} {ifs:?}");
        }
        assert_eq!(split_line_into_fields("a,,b,", ","), ["a", "", "b"]);
    }
}
