//! The directory of the RDB and AOF files: the configuration's `dir`, else what the image is known to start in or to write
//! into the configuration; of any other image it is unknown.

use crate::kubernetes::text;
use crate::needs::Needs;
use crate::redis::has_placeholder;
use crate::shell::normalise;
use crate::workload::config::load::distinguish_ways;
use crate::workload::config::read::Read;
use crate::workload::fact::Fact;
use crate::workload::flavours;
use crate::workload::image::image_name;
use crate::workload::start::Startup;

/// Reads the data directory of one server; `read` is what that reads at start.
pub(super) fn read_directory(start: &Startup, read: &Read) -> Fact<String> {
    if let Some(needs) = &read.config.unseen {
        return Fact::Unknown(needs.clone());
    }
    if !read.are_alike(|loaded| loaded.directory.clone()) {
        return Fact::Unknown(distinguish_ways(&read.ways));
    }
    let Some(loaded) = read.loaded() else { return Fact::Unset };
    let written = loaded.last("dir").and_then(|dir| dir.words.first()?.text());
    let directory = match (written, &loaded.directory) {
        (Some(written), Some(_)) if has_placeholder(written.as_bytes()) => {
            return Fact::Unknown(Needs::directive("dir"));
        }
        (Some(written), Some(directory)) => {
            let is_seen = written.starts_with('/') || working_directory(start).is_some();
            is_seen.then(|| directory.clone())
        }
        _ => working_directory(start).or_else(|| flavours::data_directory(start).filter(|_| loaded.files.is_empty())),
    };
    if let Some(directory) = directory {
        return Fact::Set(normalise(&directory).into_owned());
    }
    let image = image_name(text(start.container, "/image"));
    Fact::Unknown(Needs::thing("the directory in which image {} starts its server").with(image))
}

/// The working directory of the server when it starts, where all ways to start have the same.
fn working_directory(start: &Startup) -> Option<String> {
    let mut directories = start.process.ways.iter().map(|way| &way.directory);
    let first = directories.next()?.clone()?;
    directories.all(|other| other.as_deref() == Some(first.as_str())).then_some(first)
}
