//! Reads the ports, the password and the TLS settings with which clients connect to a server or Sentinel.

use serde_json::Value;

use super::answers::{Answer, Auth, Port, demands_certificates};
use super::auth_variables::ImageVariables;
use super::lists::Scene;
use super::ways::{StartVariant, Written};
use crate::kubernetes::json;
use crate::redis::{Anonymous, Applied, Password, anonymous_rights, read_acl_file};
use crate::workload::{Container, Role};

impl<'a> Scene<'a> {
    /// Returns the ports, password and TLS settings of a server or Sentinel. A setting is unknown if it differs between
    /// the execution paths of the start script.
    pub(crate) fn auth(&self, redis: &Container) -> Auth {
        let containers = &self.workload().containers;
        let auths = self.auths.get_or_init(|| containers.iter().map(|container| self.read_auth(container)).collect());
        let cached = containers.iter().zip(auths).find(|(container, _)| std::ptr::eq(*container, redis));
        cached.map_or_else(|| self.read_auth(redis), |(_, auth)| *auth)
    }

    fn read_auth(&self, redis: &Container) -> Auth {
        StartVariant::all(redis)
            .map(|variant| self.auth_of_way(redis, variant))
            .reduce(Auth::shared_with)
            .unwrap_or(Auth::UNKNOWN)
    }

    /// Returns the ports, password and TLS settings for one execution path of the container's start script.
    pub(crate) fn auth_of_way(&self, redis: &Container, variant: StartVariant) -> Auth {
        let container = self.container(redis);
        let is_sentinel = redis.role == Role::Sentinel;
        let tls_port = read_port(variant.value("tls-port"), Port::Closed);
        let tls = match tls_port {
            Port::Open(_) => Answer::Yes,
            Port::Closed => Answer::No,
            Port::Unknown => Answer::Unknown,
        };
        let written = Auth {
            password: self.wants_password(container, variant),
            master_auth: if is_sentinel {
                self.has_auth_pass(variant)
            } else {
                self.has_password(variant, "masterauth")
            },
            tls,
            client_certificates: demands_certificates(tls, variant.value("tls-auth-clients")),
            port: read_port(variant.value("port"), Port::Open(if is_sentinel { 26379 } else { 6379 })),
            tls_port,
        };
        if variant.is_scripted_by_image(container) {
            ImageVariables::of(self, redis, variant).apply(written)
        } else {
            written
        }
    }

    /// Reads the file that `aclfile` names as `user` directives; `None` if there is no such file, or if its text is
    /// unknown.
    pub(crate) fn acl_file(&self, container: &'a Value, variant: StartVariant) -> Option<Vec<Applied>> {
        let Written::Text(path) = variant.value("aclfile") else { return None };
        self.read_users(container, path)
    }

    /// Reads the ACL file that is mounted at `path` as `user` directives; `None` if its text is unknown.
    pub(super) fn read_users(&self, container: &'a Value, path: &str) -> Option<Vec<Applied>> {
        let file = self.mounted_files(container).into_iter().rfind(|file| file.path == path)?;
        Some(read_acl_file(path, file.text()?))
    }

    fn wants_password(&self, container: &'a Value, variant: StartVariant) -> Answer {
        let rights = match variant.value("aclfile") {
            // An ACL file resets the user `default` even if the file does not declare that user, so `requirepass` is
            // lost.
            Written::Text(path) if !path.is_empty() => match self.acl_file(container, variant) {
                Some(users) => anonymous_rights(users.iter()).or(Some(Anonymous::Admitted)),
                None => Some(Anonymous::Unclear),
            },
            Written::Open(_) => Some(Anonymous::Unclear),
            Written::Text(_) | Written::Unset | Written::Unknown => variant.lines("user").and_then(anonymous_rights),
        };
        let answer = match rights {
            Some(Anonymous::Refused) => Answer::Yes,
            Some(Anonymous::Admitted) => Answer::No,
            Some(Anonymous::Unclear) => Answer::Unknown,
            None => match self.has_password(variant, "requirepass") {
                Answer::No if variant.lines("user").is_none() => Answer::Unknown,
                answer => answer,
            },
        };
        if answer == Answer::No && self.sets_users_later() { Answer::Unknown } else { answer }
    }

    /// Returns true if a lifecycle hook or a container's command mentions `ACL SETUSER`. Of the commands that change a
    /// running server, the model detects only `CONFIG SET`.
    fn sets_users_later(&self) -> bool {
        let fields =
            self.all_containers().flat_map(|container| ["lifecycle", "command", "args"].map(|name| &container[name]));
        fields
            .filter(|field| !field.is_null())
            .any(|field| ["setuser", "SETUSER"].iter().any(|word| json::mentions(field, word)))
    }

    fn has_password(&self, variant: StartVariant, directive_name: &str) -> Answer {
        variant.lines(directive_name).map_or(Answer::Unknown, |lines| self.gives_password(lines.last()))
    }

    fn has_auth_pass(&self, variant: StartVariant) -> Answer {
        let Some(mut lines) = variant.lines("sentinel") else { return Answer::Unknown };
        self.gives_password(lines.find(|line| line.is_sentinel("auth-pass")))
    }

    fn gives_password(&self, line: Option<&Applied>) -> Answer {
        match line.and_then(Applied::password) {
            None | Some(Password::Empty) => Answer::No,
            Some(Password::Literal | Password::Template) => Answer::Yes,
            Some(Password::Variable) if self.takes_secrets() => Answer::Yes,
            Some(Password::Variable) => Answer::Unknown,
        }
    }
}

fn read_port(written: Written, default: Port) -> Port {
    match written {
        Written::Unset => default,
        Written::Text(text) => Port::parse(text),
        Written::Open(_) | Written::Unknown => Port::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::Answer::{No, Unknown, Yes};
    use super::{Auth, Port};
    use crate::rules::context::{Context, Lifecycle};
    use crate::rules::info::Door;
    use crate::rules::maxmemory::derivation::Derivation;
    use crate::rules::scene::Scene;
    use crate::rules::testing::{Fixture, with_file};
    use crate::workload::Workload;

    const SECRET: &str = "env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}]";

    fn auth(objects: &str) -> Auth {
        let fixture = Fixture::new(objects);
        let workload = Workload::read(&fixture.objects[0], &fixture.inventory).unwrap();
        let context = Context::new(Door::Files, Lifecycle::Creating, Derivation::default());
        Scene::new(&context, &workload, &fixture.objects[0], &fixture.inventory).auth(&workload.containers[0])
    }

    #[test]
    fn a_password_comes_from_arguments_scripts_and_secrets() {
        for (container, password) in [
            ("{}".to_owned(), No),
            (SECRET.to_owned(), No),
            ("args: [--requirepass, '']".to_owned(), No),
            ("args: [--requirepass, x]".to_owned(), Yes),
            (format!("args: [--requirepass, $(REDIS_PASSWORD)]\n{SECRET}"), Yes),
            (format!("command: [sh, -c, 'exec redis-server --requirepass \"$REDIS_PASSWORD\"']\n{SECRET}"), Yes),
            ("command: [sh, -c, 'exec redis-server --requirepass \"$(cat /data/p)\"']".to_owned(), Unknown),
            (
                "lifecycle: {postStart: {exec: {command: [redis-cli, acl, setuser, default, 'off']}}}".to_owned(),
                Unknown,
            ),
            ("args: [/etc/unknown.conf]".to_owned(), Unknown),
            ("image: example.com/redis:7.4.1".to_owned(), Unknown),
            ("{image: 'example.com/redis:7.4.1', args: [--hz, '10']}".to_owned(), No),
            (format!("image: example.com/redis:7.4.1\nargs: [--hz, '10']\n{SECRET}"), Unknown),
        ] {
            assert_eq!(auth(&container).password, password, "{container}");
        }
    }

    /// The expected values are the behaviour of Redis 7.0, Redis 8.8 and Valkey 9.1.
    #[test]
    fn the_default_user_wins_over_requirepass() {
        for (lines, password) in [
            ("requirepass x\nuser default on nopass ~* +@all", No),
            ("user default on >x ~* +@all", Yes),
            ("user default off\nuser app on >x ~* +@all", Yes),
            ("user default nopass ~* +@all", Yes),
            ("user app on >x ~* +@all", No),
            ("user default on nopass -@all +ping", Unknown),
        ] {
            assert_eq!(auth(&with_file("args: [/conf/redis.conf]", "redis.conf", lines)).password, password, "{lines}");
        }
        let args = "args: [--requirepass, x, --aclfile, /conf/users.acl]";
        assert_eq!(auth(&with_file(args, "users.acl", "user app on >x ~* +@all")).password, No);
        assert_eq!(auth(&with_file(args, "users.acl", "user default off")).password, Yes);
        assert_eq!(auth(args).password, Unknown);
    }

    #[test]
    fn a_setting_is_unknown_if_the_execution_paths_differ() {
        let script = "[ \"$(hostname)\" = a-0 ] && exec redis-server --requirepass x; \
                      exec redis-server --requirepass x --masterauth x";
        let auth = auth(&format!("command: [sh, -c, '{script}']"));
        assert_eq!((auth.password, auth.master_auth), (Yes, Unknown));
    }

    #[test]
    fn a_sentinel_has_its_own_port_and_password() {
        let start = "command: [redis-sentinel, /conf/s.conf]";
        let auth = auth(&with_file(start, "s.conf", "sentinel monitor m 10.0.0.1 6379 2\nsentinel auth-pass m x"));
        assert_eq!((auth.port, auth.password, auth.master_auth), (Port::Open(26379), No, Yes));
    }

    #[test]
    fn tls_demands_certificates_by_default() {
        let tls = auth("args: [--port, '0', --tls-port, '6380']");
        assert_eq!((tls.port, tls.tls_port, tls.client_certificates), (Port::Closed, Port::Open(6380), Yes));
        assert_eq!(auth("args: [--tls-port, '6380', --tls-auth-clients, optional]").client_certificates, No);
        assert_eq!(auth("{}").tls, No);
    }

    #[test]
    fn bitnamis_image_reads_variables() {
        let bitnami = |env: &str| auth(&format!("image: bitnami/redis:7.4.1\n{env}"));
        assert_eq!(bitnami("env: [{name: ALLOW_EMPTY_PASSWORD, value: 'yes'}]").password, No);
        assert_eq!(bitnami(SECRET).password, Yes);
        assert_eq!(bitnami("env: [{name: REDIS_PASSWORD_FILE, value: /run/p}]").password, Yes);
        assert_eq!(bitnami("envFrom: [{secretRef: {name: a}}]").password, Unknown);
        let replica = "{name: REDIS_REPLICATION_MODE, value: replica}, {name: REDIS_PASSWORD, value: x}";
        assert_eq!(bitnami(&format!("env: [{replica}]")).master_auth, No);
        assert_eq!(bitnami(&format!("env: [{replica}, {{name: REDIS_MASTER_PASSWORD, value: x}}]")).master_auth, Yes);
        let tls = bitnami("env: [{name: REDIS_TLS_ENABLED, value: 'yes'}]");
        assert_eq!((tls.port, tls.tls_port), (Port::Closed, Port::Open(6379)));
        assert_eq!(bitnami("env: [{name: REDIS_PORT_NUMBER, value: '7000'}]").port, Port::Open(7000));
    }
}
