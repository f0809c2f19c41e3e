//! The Helm charts that are available offline: those in the folders of `--charts`, and earlier downloads.
//!
//! The cache has one folder for each chart address, and only a download from that address writes to the folder. So a
//! repository can't plant a chart where another repository would look for a different chart.

use std::cmp::Reverse;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use semver::Version;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::archive::read_chart_yaml;
use super::archive_limits::ExceededChartLimit;
use super::remote_chart::{RemoteChart, parse_publisher_from_url};
use super::version::{VersionRange, parse_version, version_distance_as_sort_key};
use crate::manifests::boundary::PathBoundary;
use crate::manifests::files::CHART;
use crate::manifests::render::sources::paths::{ReadablePath, ResolvePathError};
use crate::manifests::render::trace::layer::{YamlLayer, scalar_to_string};

/// The maximum number of folder levels that are searched for charts.
const MAX_DEPTH: usize = 4;
/// The maximum number of directory entries in one search. A few symlinks can make a folder appear many times.
const MAX_ENTRIES: usize = 100_000;

#[derive(Debug, Clone, Default)]
pub(crate) struct ChartStore {
    charts: Arc<[StoredChart]>,
    /// The user's cache folder for downloaded charts; `None` if downloads are not cached.
    cache: Option<PathBuf>,
}

/// A Helm chart that is available on disk, as a folder or an archive.
#[derive(Debug, Clone)]
pub(crate) struct StoredChart {
    pub(crate) place: ReadablePath,
    name: String,
    pub(crate) version: Version,
    /// The publishers that appear in the URLs of the chart's `Chart.yaml`.
    publishers: Vec<String>,
}

/// The quality of the match between an available chart and the requested chart, ordered from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ChartMatchQuality {
    AsRequested,
    /// The chart has the requested version, but names no publisher.
    NoPublisher,
    OtherVersion,
    /// The chart has the requested version, but names another publisher. The requested address may be a mirror.
    OtherPublisher,
    NoPublisherOtherVersion,
    /// The chart has only its name in common with the requested chart.
    SameNameOnly,
}

/// An available chart that was chosen for a request, with the quality of the match.
pub(crate) struct ChosenChart {
    pub(crate) chart: StoredChart,
    pub(crate) fit: ChartMatchQuality,
    pub(crate) is_cached: bool,
}

impl ChartStore {
    /// Creates a store of the charts in `chart_folders`. An error message names the offending file and the reason.
    pub(crate) fn from_folders(chart_folders: &[PathBuf], cache: Option<PathBuf>) -> Result<Self, String> {
        let (boundary, mut search) = (PathBoundary::from_enclosing_repositories(chart_folders), ChartSearch::default());
        for folder in chart_folders {
            let (name, before) = (folder.display(), search.charts.len());
            let place =
                ReadablePath::new(folder, &boundary).ok_or_else(|| format!("{name}: there is no such folder"))?;
            search.collect_charts_under(&place, MAX_DEPTH)?;
            if search.charts.len() == before {
                return Err(format!("{name}: it holds no chart; expected folders with a Chart.yaml, or .tgz files"));
            }
        }
        Ok(Self { charts: search.charts.into(), cache })
    }

    /// Adds to the store the dependencies that are in the `charts/` subfolder of each given chart.
    pub(crate) fn add_vendored_dependencies(&mut self, chart_folders: impl IntoIterator<Item = PathBuf>) {
        let mut search = ChartSearch { charts: self.charts.to_vec(), ..ChartSearch::default() };
        for folder in chart_folders {
            let chart = ReadablePath::new(&folder, &PathBoundary::from_folder(folder.clone()));
            if let Some(dependencies) = chart.and_then(|chart| chart.join_existing("charts")) {
                let _ = search.collect_charts_under(&dependencies, 1); // Rendering the chart reports an invalid dependency.
            }
        }
        self.charts = search.charts.into();
    }

    /// Lists the folder of the newest version of each chart, by name and publishers. Archives are omitted.
    pub(in crate::manifests::render) fn list_newest_unpacked_folder_of_each_chart(&self) -> Vec<ReadablePath> {
        let mut charts: Vec<&StoredChart> =
            self.charts.iter().filter(|chart| !is_chart_archive(&chart.place)).collect();
        charts.sort_by_key(|&chart| (&chart.name, &chart.publishers, Reverse(&chart.version)));
        charts.dedup_by(|older, newer| older.name == newer.name && older.publishers == newer.publishers);
        charts.into_iter().map(|chart| chart.place.clone()).collect()
    }

    /// Finds the canonical folder of the newest unpacked chart with this name; `None` if there is no such chart, or if
    /// several publishers have one.
    pub(crate) fn find_newest_unpacked_folder_if_one_publisher(&self, chart_name: &str) -> Option<PathBuf> {
        let named: Vec<&StoredChart> = self.charts.iter().filter(|chart| chart.name == chart_name).collect();
        let mut folders = self.list_newest_unpacked_folder_of_each_chart();
        folders.retain(|folder| named.iter().any(|chart| chart.place.canonical == folder.canonical));
        if folders.len() == 1 { folders.pop().map(|folder| folder.canonical) } else { None }
    }

    /// Chooses the stored chart that best matches `requested` in publisher and version: the newest in the requested
    /// range, or else the nearest version. Returns `None` if no stored chart has the name.
    pub(in crate::manifests::render) fn choose_stored_chart_closest_to_request(
        &self,
        requested: &RemoteChart,
    ) -> Option<ChosenChart> {
        // A digest alone names one chart, and not the newest.
        let is_only_digest = requested.has_digest() && requested.version.is_empty();
        let range = if is_only_digest { None } else { VersionRange::parse(&requested.version) };
        let is_allowed = |chart: &StoredChart| range.as_ref().is_some_and(|range| range.allows(&chart.version));
        let mut choices = Vec::new();
        for chart in self.charts.iter().filter(|chart| chart.name == requested.chart_name()) {
            let fit = match (
                is_allowed(chart),
                requested.address_names_any_of_publishers(&chart.publishers),
                chart.publishers.is_empty(),
            ) {
                (true, true, _) => ChartMatchQuality::AsRequested,
                (true, false, true) => ChartMatchQuality::NoPublisher,
                (true, false, false) if range.as_ref().is_some_and(VersionRange::has_upper_bound) => {
                    ChartMatchQuality::OtherPublisher
                }
                (false, true, _) => ChartMatchQuality::OtherVersion,
                (false, false, true) => ChartMatchQuality::NoPublisherOtherVersion,
                (_, false, false) => ChartMatchQuality::SameNameOnly,
            };
            choices.push(ChosenChart { chart: chart.clone(), fit, is_cached: false });
        }
        for chart in self.list_cached_versions(requested) {
            let fit = if is_allowed(&chart) || requested.has_digest() {
                ChartMatchQuality::AsRequested
            } else {
                ChartMatchQuality::OtherVersion
            };
            choices.push(ChosenChart { chart, fit, is_cached: true });
        }
        let target = range.as_ref().and_then(VersionRange::first_mentioned_version);
        choices.into_iter().min_by_key(|ChosenChart { chart, fit, .. }| {
            let distance = target
                .as_ref()
                .filter(|_| !is_allowed(chart))
                .map(|to| version_distance_as_sort_key(&chart.version, to));
            (*fit, distance, Reverse(chart.version.clone()))
        })
    }

    /// Copies a downloaded chart into the cache atomically.
    pub(in crate::manifests::render) fn save_download_to_cache(
        &self,
        requested: &RemoteChart,
        download: &StoredChart,
    ) -> io::Result<()> {
        let Some(folder) = self.cache_folder_for(requested) else { return Ok(()) };
        let mut builder = fs::DirBuilder::new();
        // Only the user may read the cache folder, because a chart may be private.
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
        builder.recursive(true).create(&folder)?;
        let mut copy = tempfile::NamedTempFile::new_in(&folder)?;
        io::copy(&mut fs::File::open(&download.place.canonical)?, &mut copy)?;
        copy.persist(folder.join(format!("{}.tgz", download.version)))?;
        Ok(())
    }

    fn list_cached_versions(&self, requested: &RemoteChart) -> Vec<StoredChart> {
        self.cache_folder_for(requested).map(|folder| list_packaged_charts(&folder)).unwrap_or_default()
    }

    fn cache_folder_for(&self, requested: &RemoteChart) -> Option<PathBuf> {
        let address = json!([requested.repository.trim_end_matches('/'), requested.name, requested.is_plain_http]);
        let key: String = Sha256::digest(address.to_string()).iter().map(|byte| format!("{byte:02x}")).collect();
        Some(self.cache.as_ref()?.join(key))
    }
}

/// Lists the packaged charts in a folder of downloads. A damaged archive is omitted, so that it is downloaded again.
pub(crate) fn list_packaged_charts(folder: &Path) -> Vec<StoredChart> {
    let boundary = PathBoundary::from_folder(folder.to_owned());
    let files = fs::read_dir(folder).into_iter().flatten().flatten();
    let archives = files.filter_map(|entry| ReadablePath::new(&entry.path(), &boundary)).filter(is_chart_archive);
    archives.filter_map(|archive| StoredChart::read_from_folder_or_archive(&archive).ok()).collect()
}

fn is_chart_archive(path: &ReadablePath) -> bool {
    let name = path.display_path.to_string_lossy();
    (name.ends_with(".tgz") || name.ends_with(".tar.gz")) && path.canonical.is_file()
}

#[derive(Default)]
struct ChartSearch {
    charts: Vec<StoredChart>,
    entries: usize,
}

impl ChartSearch {
    fn collect_charts_under(&mut self, path: &ReadablePath, remaining_depth: usize) -> Result<(), String> {
        if is_chart_archive(path) || path.canonical.join(CHART).is_file() {
            self.charts.push(
                StoredChart::read_from_folder_or_archive(path)
                    .map_err(|reason| format!("{}: {reason}", path.display_name()))?,
            );
            return Ok(());
        }
        if remaining_depth == 0 || !path.canonical.is_dir() {
            return Ok(());
        }
        let listed = fs::read_dir(&path.canonical).map_err(|error| format!("{}: {error}", path.display_name()))?;
        let mut entries: Vec<fs::DirEntry> = listed.flatten().collect();
        entries.retain(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
        entries.sort_by_key(fs::DirEntry::file_name);
        self.entries += entries.len();
        if self.entries > MAX_ENTRIES {
            return Err(format!("{}: more than {MAX_ENTRIES} files are no part of a chart", path.display_name()));
        }
        for entry in entries {
            match path.resolve_dir_entry(&entry) {
                Ok(below) => self.collect_charts_under(&below, remaining_depth - 1)?,
                Err(ResolvePathError::Absent) => {}
                Err(ResolvePathError::Outside) => {
                    let link = path.display_path.join(entry.file_name());
                    return Err(format!("{}: this link leads out; name its target with --charts", link.display()));
                }
            }
        }
        Ok(())
    }
}

impl StoredChart {
    fn read_from_folder_or_archive(chart_path: &ReadablePath) -> Result<Self, String> {
        let text = if chart_path.canonical.is_file() {
            read_chart_yaml(&chart_path.canonical).map_err(|error| describe_bad_archive(&error))?
        } else {
            chart_path.join_existing(CHART).and_then(|file| file.read_text()).ok_or("its Chart.yaml can't be read")?
        };
        let documents = YamlLayer::new(Arc::new(Value::from(text)), None).parse_embedded_yaml();
        let fields = documents.first().ok_or("its Chart.yaml is empty or is not valid YAML")?;
        let name = fields.scalar_text_at("name");
        let version = parse_version(&fields.scalar_text_at("version")).filter(|_| !name.is_empty());
        let version = version.ok_or("its Chart.yaml needs a name, and a version such as 1.2.3")?;
        Ok(Self { place: chart_path.clone(), name, version, publishers: list_publishers_from_chart_yaml_urls(fields) })
    }
}

/// Lists the publishers that appear in the home, source and maintainer URLs of a `Chart.yaml`.
pub(crate) fn list_publishers_from_chart_yaml_urls(chart_yaml: &YamlLayer) -> Vec<String> {
    let mut addresses = vec![chart_yaml.scalar_text_at("home")];
    addresses.extend(chart_yaml.list_items_at("sources").iter().filter_map(|source| scalar_to_string(&source.value)));
    addresses.extend(chart_yaml.list_items_at("maintainers").iter().map(|maintainer| maintainer.scalar_text_at("url")));
    addresses.iter().filter_map(|address| parse_publisher_from_url(address)).collect()
}

/// Formats the reason why an archive can't be read. The cause is shortened, because `tar` errors quote the bytes of a
/// bad header.
pub(crate) fn describe_bad_archive(error: &io::Error) -> String {
    if let Some(excess) = ExceededChartLimit::from_io_error(error) {
        return excess.to_string();
    }
    let cause = error.to_string();
    let cause = cause.split([':', '\n']).next().unwrap_or_default();
    format!("it is no packaged chart ({cause}); delete it, or get it again with `helm pull`")
}
