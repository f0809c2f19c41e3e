//! The delivery paths by which an owned directive reaches its Redis server, and their names in the mark's `via` field.

/// The part of a workload through which a directive is passed to the Redis server.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DeliveryPath {
    /// The container's `args`. The mark writes this path as `args`.
    Args,
    /// The commands that start the server in an inline script. The mark writes this path as `script`.
    Script,
    /// An environment variable that the entrypoint passes to Redis. The mark writes this path as `env:NAME`.
    Env(String),
    /// A configuration file that Plimsoll mounts in place of the user's file, and that includes the user's file. The
    /// mark writes this path as `overlay:<mountPath>:<key>`.
    Overlay {
        /// The `mountPath` of the folder that contains the configuration file.
        mount_path: String,
        /// The ConfigMap key of the configuration file whose directives take precedence.
        key: String,
    },
}

impl DeliveryPath {
    /// Parses the `via` field of an entry in the mark; `None` if the text names no variant of this type.
    #[must_use]
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text == "args" {
            return Some(Self::Args);
        }
        if text == "script" {
            return Some(Self::Script);
        }
        let (path, rest) = text.split_once(':')?;
        match path {
            "env" => Some(Self::Env(rest.to_owned())),
            "overlay" => {
                let (mount_path, key) = rest.rsplit_once(':')?;
                Some(Self::Overlay { mount_path: mount_path.to_owned(), key: key.to_owned() })
            }
            _ => None,
        }
    }

    /// Returns the text for the `via` field of an entry in the mark.
    #[must_use]
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Args => "args".to_owned(),
            Self::Script => "script".to_owned(),
            Self::Env(name) => format!("env:{name}"),
            Self::Overlay { mount_path, key } => format!("overlay:{mount_path}:{key}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_names_round_trip() {
        for name in ["args", "script", "env:REDIS_ARGS", "overlay:/opt/conf:master.conf"] {
            assert_eq!(DeliveryPath::parse(name).unwrap().name(), name);
        }
        assert_eq!(DeliveryPath::parse("elsewhere"), None);
    }
}
