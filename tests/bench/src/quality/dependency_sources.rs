//! The source files of this project's pinned dependencies and of some applications, by package.

use anyhow::{Context, Result};
use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The folders with packages other than Cargo's.
const FOLDERS: [&str; 14] = [
    "tests/js",
    ".npm-access",
    ".npm-mcp",
    ".venv",
    ".venv-frameworks",
    ".venv-litellm",
    ".npm-agents",
    ".venv-access",
    ".venv-cluster",
    ".venv-exporters",
    ".venv-lint",
    ".venv-llama",
    ".venv-phoenix",
    ".venv-presidio",
];
/// These come with the interpreter, so their versions are not pinned.
const UNPINNED: [&str; 4] = ["pip", "setuptools", "pkg_resources", "_distutils_hack"];
const EXTENSIONS: &[&str] = &[
    "rs", "py", "pyi", "js", "mjs", "cjs", "ts", "c", "cc", "cpp", "h", "go", "sh", "sql", "proto", "html",
    "css", "json", "toml", "yaml", "yml", "xml", "md", "rst",
];
/// A larger file fits into few context windows.
const FILE_BYTES_MAX: u64 = 500_000;
/// The limit of each part of a package. It keeps a few generated SDKs from being most of the text.
const PART_BYTES_MAX: usize = 4_000_000;

/// Returns a hash that is the same on every machine.
pub(super) fn stable_hash(text: &str) -> u32 {
    digest(&SHA256, text.as_bytes()).as_ref()[..4].iter().fold(0, |hash, byte| hash << 8 | u32::from(*byte))
}

/// Returns the folder of one version of each package, by a name such as `cargo/serde`.
pub(super) fn packages(repository: &Path, cargo_home: &Path) -> Result<BTreeMap<String, PathBuf>> {
    let mut packages = BTreeMap::new();
    let registries = entries(&cargo_home.join("registry/src"))?;
    let lock = std::fs::read_to_string(repository.join("Cargo.lock"))?;
    for entry in lock.split("[[package]]").filter(|entry| entry.contains("registry+")) {
        let mut strings = entry.split('"').skip(1).step_by(2);
        let (name, version) = strings.next().zip(strings.next()).context("cannot parse Cargo.lock")?;
        let folder =
            registries.iter().map(|it| it.1.join(format!("{name}-{version}"))).find(|it| it.is_dir());
        let folder = folder.with_context(|| format!("{name} is missing: run cargo fetch"))?;
        packages.insert(format!("cargo/{name}"), folder);
    }
    for root in FOLDERS {
        let (registry, folder) = if root.starts_with(".venv") {
            let python =
                entries(&repository.join(root).join("lib"))?.pop().context("no Python is installed")?;
            ("pypi", python.1.join("site-packages"))
        } else {
            ("npm", repository.join(root).join("node_modules"))
        };
        let is_package = |(name, path): &(String, PathBuf)| {
            path.is_dir()
                && !name.starts_with('.')
                && !name.ends_with("-info")
                && !UNPINNED.contains(&name.as_str())
        };
        for (name, folder) in entries(&folder)?.into_iter().filter(is_package) {
            packages.entry(format!("{registry}/{name}")).or_insert(folder);
        }
    }
    Ok(packages)
}

/// Returns a fixed sample of the text files of each application in a folder, by a name such as `npm/keycloakify`.
pub(super) fn applications(folder: &Path) -> Result<Vec<(String, Vec<String>)>> {
    let is_text = |path: &Path| {
        path.extension().is_none_or(|it| it != "svg" && it != "map")
            && std::fs::read_to_string(path).is_ok_and(|text| !text.contains('\0'))
    };
    let mut applications = Vec::new();
    for (registry, folder) in entries(folder)?.into_iter().filter(|(_, path)| path.is_dir()) {
        for (name, package) in entries(&folder)? {
            let [texts, _] = samples(&package, is_text)?;
            applications.push((format!("{registry}/{name}"), texts));
        }
    }
    applications.sort();
    Ok(applications)
}

/// Returns two fixed samples of a package's sources. The rules were written with the first in view. The second,
/// which only a large package has, is held out: take another before you tune on it.
pub(super) fn parts(package: &Path) -> Result<[Vec<String>; 2]> {
    samples(package, |path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        name.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.contains(&extension))
    })
}

fn samples(package: &Path, is_wanted: impl Fn(&Path) -> bool) -> Result<[Vec<String>; 2]> {
    let (mut folders, mut files) = (vec![package.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for (name, path) in entries(&folder)? {
            let metadata = path.symlink_metadata()?;
            if metadata.is_dir() && name != "node_modules" {
                folders.push(path);
            } else if metadata.is_file() && metadata.len() <= FILE_BYTES_MAX && is_wanted(&path) {
                files.push((stable_hash(&path.strip_prefix(package)?.to_string_lossy()), path));
            }
        }
    }
    files.sort();
    let (mut parts, mut n_bytes) = (<[Vec<String>; 2]>::default(), 0);
    for (_, path) in files {
        let text = String::from_utf8_lossy(&std::fs::read(path)?).into_owned();
        n_bytes += text.len();
        let Some(part) = parts.get_mut(n_bytes / PART_BYTES_MAX) else { break };
        part.push(text);
    }
    Ok(parts)
}

fn entries(folder: &Path) -> Result<Vec<(String, PathBuf)>> {
    let entries = folder.read_dir().with_context(|| format!("cannot read {}", folder.display()))?;
    entries
        .map(|entry| Ok(entry.map(|it| (it.file_name().to_string_lossy().into_owned(), it.path()))?))
        .collect()
}
