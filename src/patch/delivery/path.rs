//! By which path an owned directive reaches its server, as the mark names it.

/// A path into a workload.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum DeliveryPath {
    /// `args`.
    Args,
    /// `env:NAME`.
    Env(String),
    /// `overlay:<mountPath>:<key>`.
    Overlay {
        /// The `mountPath`.
        mount_path: String,
        /// The winning key.
        key: String,
    },
}

impl DeliveryPath {
    /// Reads the mark's name.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        if text == "args" {
            return Some(Self::Args);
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

    /// The mark's name.
    #[must_use]
    pub fn name(&self) -> String {
        match self {
            Self::Args => "args".to_owned(),
            Self::Env(name) => format!("env:{name}"),
            Self::Overlay { mount_path, key } => format!("overlay:{mount_path}:{key}"),
        }
    }
}

/// A path into a workload, with the one that the released [`DeliveryPath`] has no variant for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Via {
    Path(DeliveryPath),
    /// `script`: the server's commands in an inline script.
    Script,
}

impl Via {
    /// Reads the mark's name.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        if text == "script" { Some(Self::Script) } else { DeliveryPath::parse(text).map(Self::Path) }
    }

    /// Returns the mark's name.
    pub(crate) fn name(&self) -> String {
        match self {
            Self::Path(path) => path.name(),
            Self::Script => "script".to_owned(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_have_names() {
        for name in ["args", "script", "env:REDIS_ARGS", "overlay:/opt/conf:master.conf"] {
            assert_eq!(Via::parse(name).unwrap().name(), name);
        }
        assert_eq!(DeliveryPath::parse("elsewhere"), None);
    }
}
