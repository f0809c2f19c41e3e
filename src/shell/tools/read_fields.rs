//! What `read` gives its variables of a line.

/// The values of this many variables: a field each, and all that is left for the last one.
pub(crate) fn read_fields(line: &str, ifs: &str, count: usize) -> Vec<String> {
    let is_blank = |letter: char| letter.is_ascii_whitespace() && ifs.contains(letter);
    let mut rest = line.trim_start_matches(is_blank);
    let mut values = Vec::new();
    for _ in 1..count {
        let (field, behind) = take_field(rest, ifs);
        values.push(field.to_owned());
        rest = behind;
    }
    let rest = rest.trim_end_matches(is_blank);
    // A delimiter behind the only field that is left belongs to it no more.
    let (field, behind) = take_field(rest, ifs);
    values.push(if behind.is_empty() { field } else { rest }.to_owned());
    values
}

/// All fields of a line, for `read -a`.
pub(crate) fn all_fields(line: &str, ifs: &str) -> Vec<String> {
    let mut rest = line.trim_matches(|letter: char| letter.is_ascii_whitespace() && ifs.contains(letter));
    let mut fields = Vec::new();
    while !rest.is_empty() {
        let (field, behind) = take_field(rest, ifs);
        fields.push(field.to_owned());
        rest = behind;
    }
    fields
}

/// The first field, and what follows its delimiter: blanks, and one other character of them.
fn take_field<'l>(line: &'l str, ifs: &str) -> (&'l str, &'l str) {
    let is_blank = |letter: char| letter.is_ascii_whitespace() && ifs.contains(letter);
    let end = line.find(|letter| ifs.contains(letter)).unwrap_or(line.len());
    let (field, behind) = line.split_at(end);
    let behind = behind.trim_start_matches(is_blank);
    let mut letters = behind.chars();
    match letters.next() {
        Some(letter) if ifs.contains(letter) => (field, letters.as_str().trim_start_matches(is_blank)),
        _ => (field, behind),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_variable_gets_what_is_left() {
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
            assert_eq!(read_fields(line, ifs, 2), values, "{line:?} {ifs:?}");
        }
        assert_eq!(all_fields("a,,b,", ","), ["a", "", "b"]);
    }
}
