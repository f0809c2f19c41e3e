//! Finds the logins in the text of a redis.conf or an ACL file.

use super::access::RedisLogin;

/// Lists the logins that `text` sets, with that of the user `default` first. Other users count only if they may run all commands.
pub(super) fn list_logins_in_file(text: &str) -> Vec<RedisLogin> {
    let mut logins = Vec::new();
    for line in text.lines().rev().map(str::trim) {
        if let Some(password) = line.strip_prefix("requirepass ") {
            logins.push(build_login("default", password.trim()));
        } else if let ["user", name, rules @ ..] = &line.split_whitespace().collect::<Vec<_>>()[..] {
            let may_run_all = *name == "default" || rules.iter().any(|rule| ["+@all", "allcommands"].contains(rule));
            let password = rules.iter().find_map(|rule| rule.trim_start_matches(['"', '\'']).strip_prefix('>'));
            if may_run_all && !rules.contains(&"off") {
                logins.extend(password.map(|password| build_login(name, password)));
            }
        }
    }
    logins.sort_by_key(|login| login.user.is_some());
    logins
}

/// Returns true for a file of settings, which is no password even if it has only one line.
pub(super) fn is_settings_file(name: &str, text: &str) -> bool {
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    ["conf", "acl"].contains(&extension)
        || text.lines().any(|line| line.starts_with("user ") || line.starts_with("requirepass "))
}

fn build_login(user: &str, password: &str) -> RedisLogin {
    let password = Some(password.trim_matches(['"', '\'']).to_owned().into());
    RedisLogin { user: (user != "default").then(|| user.to_owned()), password }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_user_comes_first_and_no_file_is_a_password() {
        for (text, expected) in [
            ("user default on >a ~* &* +@all", vec![("default", "a")]),
            (
                "user admin on >b +@all\nuser default on >a +info\nuser app on >c +get",
                vec![("default", "a"), ("admin", "b")],
            ),
            ("user default off >a\nuser admin on #5e88 +@all", vec![]),
            ("requirepass old\nhz 20\nrequirepass \"new\"", vec![("default", "new"), ("default", "old")]),
        ] {
            let expected: Vec<_> = expected.into_iter().map(|(user, password)| build_login(user, password)).collect();
            assert_eq!(list_logins_in_file(text), expected, "{text}");
            assert!(is_settings_file("users", text));
        }
        assert!(is_settings_file("redis.conf", "maxmemory 2gb") && !is_settings_file("password", "two words"));
    }
}
