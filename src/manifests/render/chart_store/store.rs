//! The charts that are at hand without a network: those in the folders of `--charts`, and earlier downloads.
//!
//! The cache has a folder for each address, which only a download from that address fills. So no repository can put a
//! chart where another repository looks for a different one.

use std::cmp::Reverse;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use semver::Version;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::archive::read_chart_yaml;
use super::archive_limits::Excess;
use super::remote_chart::{RemoteChart, find_publisher};
use super::version::{Range, measure_distance, parse_version};
use crate::manifests::boundary::Boundary;
use crate::manifests::files::CHART;
use crate::manifests::render::sources::paths::{Named, NotFound};
use crate::manifests::render::trace::layer::{Layer, scalar};

/// The levels of folders in which charts are searched.
const MAX_DEPTH: usize = 4;
/// Bounds a search: a few links can repeat a folder many times.
const MAX_ENTRIES: usize = 100_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct ChartStore {
    charts: Arc<[StoredChart]>,
    /// The folder of the user's cache.
    cache: Option<PathBuf>,
}

/// An unpacked or packaged chart.
#[derive(Debug, Clone)]
pub(crate) struct StoredChart {
    pub(crate) place: Named,
    name: String,
    pub(crate) version: Version,
    /// The owners of the addresses in its `Chart.yaml`.
    publishers: Vec<String>,
}

/// How well a chart stands for the wanted one, the best first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Fit {
    Wanted,
    /// It has the wanted version, and names no publisher.
    Anonymous,
    OtherVersion,
    /// It has the wanted version, but names another publisher. The wanted address may be a mirror.
    OtherPublisher,
    AnonymousOtherVersion,
    /// It only has the same name.
    Namesake,
}

/// The best chart at hand.
pub(crate) struct Choice {
    pub(crate) chart: StoredChart,
    pub(crate) fit: Fit,
    pub(crate) is_cached: bool,
}

impl ChartStore {
    /// Lists the charts in folders. The error names the file that is wrong, and why.
    pub(crate) fn open(folders: &[PathBuf], cache: Option<PathBuf>) -> Result<Self, String> {
        let (boundary, mut search) = (Boundary::around(folders), Search::default());
        for folder in folders {
            let (name, before) = (folder.display(), search.charts.len());
            let place = Named::new(folder, &boundary).ok_or_else(|| format!("{name}: there is no such folder"))?;
            search.add(&place, MAX_DEPTH)?;
            if search.charts.len() == before {
                return Err(format!("{name}: it holds no chart; expected folders with a Chart.yaml, or .tgz files"));
            }
        }
        Ok(Self { charts: search.charts.into(), cache })
    }

    /// Adds the dependencies that lie in the `charts` folders of these charts.
    pub(crate) fn add_dependencies(&mut self, charts: impl IntoIterator<Item = PathBuf>) {
        let mut search = Search { charts: self.charts.to_vec(), ..Search::default() };
        for folder in charts {
            let chart = Named::new(&folder, &Boundary::of_folder(folder.clone()));
            if let Some(dependencies) = chart.and_then(|chart| chart.join("charts")) {
                let _ = search.add(&dependencies, 1); // The chart's own rendering reports a bad one.
            }
        }
        self.charts = search.charts.into();
    }

    /// Lists the folder of each unpacked chart's newest version.
    pub(in crate::manifests::render) fn list_newest_folders(&self) -> Vec<Named> {
        let mut charts: Vec<&StoredChart> = self.charts.iter().filter(|chart| !is_archive(&chart.place)).collect();
        charts.sort_by_key(|&chart| (&chart.name, &chart.publishers, Reverse(&chart.version)));
        charts.dedup_by(|older, newer| older.name == newer.name && older.publishers == newer.publishers);
        charts.into_iter().map(|chart| chart.place.clone()).collect()
    }

    /// Finds the canonical folder of the newest unpacked chart of a name; `None` if several publishers have one.
    pub(crate) fn find_folder(&self, name: &str) -> Option<PathBuf> {
        let named: Vec<&StoredChart> = self.charts.iter().filter(|chart| chart.name == name).collect();
        let mut folders = self.list_newest_folders();
        folders.retain(|folder| named.iter().any(|chart| chart.place.real == folder.real));
        if folders.len() == 1 { folders.pop().map(|folder| folder.real) } else { None }
    }

    /// Chooses the newest chart in the wanted range, or else the nearest.
    pub(in crate::manifests::render) fn choose(&self, wanted: &RemoteChart) -> Option<Choice> {
        let range = Range::parse(&wanted.version);
        let is_allowed = |chart: &StoredChart| range.as_ref().is_some_and(|range| range.allows(&chart.version));
        let mut choices = Vec::new();
        for chart in self.charts.iter().filter(|chart| chart.name == wanted.chart_name()) {
            let fit = match (is_allowed(chart), wanted.is_from(&chart.publishers), chart.publishers.is_empty()) {
                (true, true, _) => Fit::Wanted,
                (true, false, true) => Fit::Anonymous,
                (true, false, false) if range.as_ref().is_some_and(Range::has_upper_bound) => Fit::OtherPublisher,
                (false, true, _) => Fit::OtherVersion,
                (false, false, true) => Fit::AnonymousOtherVersion,
                (_, false, false) => Fit::Namesake,
            };
            choices.push(Choice { chart: chart.clone(), fit, is_cached: false });
        }
        for chart in self.list_cached(wanted) {
            let fit = if is_allowed(&chart) || wanted.has_digest() { Fit::Wanted } else { Fit::OtherVersion };
            choices.push(Choice { chart, fit, is_cached: true });
        }
        let target = range.as_ref().and_then(Range::first_version);
        choices.into_iter().min_by_key(|Choice { chart, fit, .. }| {
            let distance =
                target.as_ref().filter(|_| !is_allowed(chart)).map(|to| measure_distance(&chart.version, to));
            (*fit, distance, Reverse(chart.version.clone()))
        })
    }

    /// Copies a download into the cache, whole or not at all.
    pub(in crate::manifests::render) fn keep(&self, wanted: &RemoteChart, download: &StoredChart) -> io::Result<()> {
        let Some(folder) = self.cache_of(wanted) else { return Ok(()) };
        let mut builder = fs::DirBuilder::new();
        // A chart may be private.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&folder)?;
        let mut copy = tempfile::NamedTempFile::new_in(&folder)?;
        io::copy(&mut fs::File::open(&download.place.real)?, &mut copy)?;
        copy.persist(folder.join(format!("{}.tgz", download.version)))?;
        Ok(())
    }

    fn list_cached(&self, wanted: &RemoteChart) -> Vec<StoredChart> {
        self.cache_of(wanted).map(|folder| list_archives(&folder)).unwrap_or_default()
    }

    fn cache_of(&self, wanted: &RemoteChart) -> Option<PathBuf> {
        let address = json!([wanted.repository.trim_end_matches('/'), wanted.name, wanted.is_plain_http]);
        let key: String = Sha256::digest(address.to_string()).iter().map(|byte| format!("{byte:02x}")).collect();
        Some(self.cache.as_ref()?.join(key))
    }
}

/// Lists the packaged charts in a folder of downloads. A damaged one counts as absent, so it is downloaded again.
pub(crate) fn list_archives(folder: &Path) -> Vec<StoredChart> {
    let boundary = Boundary::of_folder(folder.to_owned());
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let archives = files.filter_map(|entry| Named::new(&entry.path(), &boundary)).filter(is_archive);
    archives.filter_map(|archive| StoredChart::read(&archive).ok()).collect()
}

fn is_archive(place: &Named) -> bool {
    let name = place.name.to_string_lossy();
    (name.ends_with(".tgz") || name.ends_with(".tar.gz")) && place.real.is_file()
}

#[derive(Default)]
struct Search {
    charts: Vec<StoredChart>,
    entries: usize,
}

impl Search {
    fn add(&mut self, place: &Named, depth: usize) -> Result<(), String> {
        if is_archive(place) || place.real.join(CHART).is_file() {
            self.charts.push(StoredChart::read(place).map_err(|why| format!("{}: {why}", place.label()))?);
            return Ok(());
        }
        if depth == 0 || !place.real.is_dir() {
            return Ok(());
        }
        let listed = fs::read_dir(&place.real).map_err(|error| format!("{}: {error}", place.label()))?;
        let mut entries: Vec<fs::DirEntry> = listed.flatten().collect();
        entries.retain(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
        entries.sort_by_key(fs::DirEntry::file_name);
        self.entries += entries.len();
        if self.entries > MAX_ENTRIES {
            return Err(format!("{}: more than {MAX_ENTRIES} files are no part of a chart", place.label()));
        }
        for entry in entries {
            match place.find_entry(&entry) {
                Ok(below) => self.add(&below, depth - 1)?,
                Err(NotFound::Absent) => {}
                Err(NotFound::Outside) => {
                    let link = place.name.join(entry.file_name());
                    return Err(format!("{}: this link leads out; name its target with --charts", link.display()));
                }
            }
        }
        Ok(())
    }
}

impl StoredChart {
    fn read(place: &Named) -> Result<Self, String> {
        let text = if place.real.is_file() {
            read_chart_yaml(&place.real).map_err(|error| describe_bad_archive(&error))?
        } else {
            place.join(CHART).and_then(|file| file.read()).ok_or("its Chart.yaml can't be read")?
        };
        let documents = Layer::new(Arc::new(Value::from(text)), None).embedded();
        let fields = documents.first().ok_or("its Chart.yaml is empty or is not valid YAML")?;
        let name = fields.text("name");
        let version = parse_version(&fields.text("version")).filter(|_| !name.is_empty());
        let version = version.ok_or("its Chart.yaml needs a name, and a version such as 1.2.3")?;
        Ok(Self { place: place.clone(), name, version, publishers: list_publishers(fields) })
    }
}

/// Lists the owners of the addresses in a `Chart.yaml`.
pub(crate) fn list_publishers(fields: &Layer) -> Vec<String> {
    let mut addresses = vec![fields.text("home")];
    addresses.extend(fields.items("sources").iter().filter_map(|source| scalar(&source.value)));
    addresses.extend(fields.items("maintainers").iter().map(|maintainer| maintainer.text("url")));
    addresses.iter().filter_map(|address| find_publisher(address)).collect()
}

/// Says why an archive can't be read. The errors of `tar` quote the bytes of a bad header.
pub(crate) fn describe_bad_archive(error: &io::Error) -> String {
    if let Some(excess) = Excess::of(error) {
        return excess.to_string();
    }
    let cause = error.to_string();
    let cause = cause.split([':', '\n']).next().unwrap_or_default();
    format!("it is no packaged chart ({cause}); delete it, or get it again with `helm pull`")
}
