//! Reads the ports, the password and the TLS settings with which clients connect to a server or Sentinel.

use serde_json::Value;

use super::answers::{Auth, Port, Tristate, requires_client_certificates};
use super::auth_variables::ImageEnvironment;
use super::lists::Scene;
use super::ways::{ConfiguredValue, StartVariant};
use crate::kubernetes::json;
use crate::redis::{AnonymousAccess, Applied, PasswordForm, evaluate_anonymous_access, parse_user_lines_of_acl_file};
use crate::workload::{Container, Role};

impl<'a> Scene<'a> {
    /// Returns the ports, password and TLS settings of a server or Sentinel. A setting is unknown if it differs between
    /// the execution paths of the start script.
    pub(crate) fn ports_and_auth(&self, redis: &Container) -> Auth {
        let containers = &self.workload().containers;
        let auths = self
            .auths
            .get_or_init(|| containers.iter().map(|container| self.read_ports_and_auth_uncached(container)).collect());
        let cached = containers.iter().zip(auths).find(|(container, _)| std::ptr::eq(*container, redis));
        cached.map_or_else(|| self.read_ports_and_auth_uncached(redis), |(_, auth)| *auth)
    }

    fn read_ports_and_auth_uncached(&self, redis: &Container) -> Auth {
        StartVariant::list_for_container(redis)
            .map(|variant| self.read_ports_and_auth_of_variant(redis, variant))
            .reduce(Auth::keep_common_settings)
            .unwrap_or(Auth::UNKNOWN)
    }

    /// Returns the ports, password and TLS settings for one execution path of the container's start script.
    pub(crate) fn read_ports_and_auth_of_variant(&self, redis: &Container, variant: StartVariant) -> Auth {
        let written = self.read_ports_and_auth_from_directives(redis, variant);
        if variant.is_started_by_image_script(self.container_json(redis)) {
            ImageEnvironment::for_container(self, redis, variant).apply_variables_to_auth(written)
        } else {
            written
        }
    }

    /// Returns the same settings without those that an image's start script may take from variables.
    pub(super) fn read_ports_and_auth_from_directives(&self, redis: &Container, variant: StartVariant) -> Auth {
        let container = self.container_json(redis);
        let is_sentinel = redis.role == Role::Sentinel;
        let tls_port = parse_port_or_default(variant.directive_value("tls-port"), Port::Closed);
        let tls = match tls_port {
            Port::Open(_) => Tristate::Yes,
            Port::Closed => Tristate::No,
            Port::Unknown => Tristate::Unknown,
        };
        Auth {
            password: self.requires_client_password(container, variant),
            master_auth: if is_sentinel {
                self.has_sentinel_auth_pass(variant)
            } else {
                self.directive_sets_password(variant, "masterauth")
            },
            tls,
            client_certificates: requires_client_certificates(tls, variant.directive_value("tls-auth-clients")),
            port: parse_port_or_default(
                variant.directive_value("port"),
                Port::Open(if is_sentinel { 26379 } else { 6379 }),
            ),
            tls_port,
        }
    }

    /// Reads the file that `aclfile` names as `user` directives; `None` if there is no such file, or if its text is
    /// unknown.
    pub(crate) fn read_configured_acl_file(&self, container: &'a Value, variant: StartVariant) -> Option<Vec<Applied>> {
        let ConfiguredValue::Text(path) = variant.directive_value("aclfile") else { return None };
        self.read_mounted_acl_file(container, path)
    }

    /// Reads the ACL file that is mounted at `path` as `user` directives; `None` if its text is unknown.
    pub(super) fn read_mounted_acl_file(&self, container: &'a Value, path: &str) -> Option<Vec<Applied>> {
        let file = self.list_mounted_files(container).into_iter().rfind(|file| file.path == path)?;
        Some(parse_user_lines_of_acl_file(path, file.contents()?))
    }

    fn requires_client_password(&self, container: &'a Value, variant: StartVariant) -> Tristate {
        let rights = match variant.directive_value("aclfile") {
            // An ACL file resets the user `default` even if the file does not declare that user, so `requirepass` is
            // lost.
            ConfiguredValue::Text(path) if !path.is_empty() => {
                match self.read_configured_acl_file(container, variant) {
                    Some(users) => evaluate_anonymous_access(users.iter()).or(Some(AnonymousAccess::Admitted)),
                    None => Some(AnonymousAccess::Unclear),
                }
            }
            ConfiguredValue::WithPlaceholder(_) => Some(AnonymousAccess::Unclear),
            ConfiguredValue::Text(_) | ConfiguredValue::Unset | ConfiguredValue::Unknown => {
                variant.directive_lines("user").and_then(evaluate_anonymous_access)
            }
        };
        let answer = match rights {
            Some(AnonymousAccess::Refused) => Tristate::Yes,
            Some(AnonymousAccess::Admitted) => Tristate::No,
            Some(AnonymousAccess::Unclear) => Tristate::Unknown,
            None => match self.directive_sets_password(variant, "requirepass") {
                Tristate::No if variant.directive_lines("user").is_none() => Tristate::Unknown,
                answer => answer,
            },
        };
        if answer == Tristate::No && self.may_run_acl_setuser() { Tristate::Unknown } else { answer }
    }

    /// Returns true if a lifecycle hook or a container's command mentions `ACL SETUSER`. Of the commands that change a
    /// running server, the model detects only `CONFIG SET`.
    fn may_run_acl_setuser(&self) -> bool {
        let fields =
            self.all_containers().flat_map(|container| ["lifecycle", "command", "args"].map(|name| &container[name]));
        fields
            .filter(|field| !field.is_null())
            .any(|field| ["setuser", "SETUSER"].iter().any(|word| json::mentions(field, word)))
    }

    fn directive_sets_password(&self, variant: StartVariant, directive_name: &str) -> Tristate {
        variant
            .directive_lines(directive_name)
            .map_or(Tristate::Unknown, |lines| self.line_sets_nonempty_password(lines.last()))
    }

    fn has_sentinel_auth_pass(&self, variant: StartVariant) -> Tristate {
        let Some(mut lines) = variant.directive_lines("sentinel") else { return Tristate::Unknown };
        self.line_sets_nonempty_password(lines.find(|line| line.is_sentinel_directive("auth-pass")))
    }

    fn line_sets_nonempty_password(&self, line: Option<&Applied>) -> Tristate {
        match line.and_then(Applied::classify_password) {
            None | Some(PasswordForm::Empty) => Tristate::No,
            Some(PasswordForm::Literal | PasswordForm::Template) => Tristate::Yes,
            Some(PasswordForm::Variable) if self.uses_required_secret() => Tristate::Yes,
            Some(PasswordForm::Variable) => Tristate::Unknown,
        }
    }
}

fn parse_port_or_default(written: ConfiguredValue, default: Port) -> Port {
    match written {
        ConfiguredValue::Unset => default,
        ConfiguredValue::Text(text) => Port::parse(text),
        ConfiguredValue::WithPlaceholder(_) | ConfiguredValue::Unknown => Port::Unknown,
    }
}

#[cfg(test)]
mod tests {
    use super::Tristate::{No, Unknown, Yes};
    use super::{Auth, Port};
    use crate::rules::define::context::{Context, Lifecycle};
    use crate::rules::define::door::Door;
    use crate::rules::maxmemory::derivation::Derivation;
    use crate::rules::scene::Scene;
    use crate::rules::testing::{Fixture, with_file};
    use crate::workload::Workload;

    const SECRET: &str = "env: [{name: REDIS_PASSWORD, valueFrom: {secretKeyRef: {name: a, key: b}}}]";

    fn auth(objects: &str) -> Auth {
        let fixture = Fixture::new(objects);
        let workload = Workload::read(&fixture.objects[0], &fixture.inventory).unwrap();
        let context = Context::new(Door::Files, Lifecycle::Creating, Derivation::default());
        Scene::new(&context, &workload, &fixture.objects[0], &fixture.inventory).ports_and_auth(&workload.containers[0])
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
