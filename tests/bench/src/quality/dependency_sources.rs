//! The source files of this project's pinned dependencies, by package.

use anyhow::{Context, Result};
use ring::digest::{SHA256, digest};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

/// The rules were written with the packages of these folders in view, and with Cargo's.
const TUNED_FOLDERS: [&str; 6] =
    ["tests/js", ".npm-access", ".npm-mcp", ".venv", ".venv-frameworks", ".venv-litellm"];
/// No rule was written from a package that only these have. Move a folder above before you tune on it.
const HELD_OUT_FOLDERS: [&str; 8] = [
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
/// This keeps a few generated SDKs from being most of the text.
const PACKAGE_BYTES_MAX: usize = 2_000_000;

pub(super) struct Package {
    pub(super) folder: PathBuf,
    pub(super) is_held_out: bool,
}

/// Returns a hash that is the same on every machine.
pub(super) fn stable_hash(text: &str) -> u32 {
    digest(&SHA256, text.as_bytes()).as_ref()[..4].iter().fold(0, |hash, byte| hash << 8 | u32::from(*byte))
}

/// Returns one version of each package, by a name such as `cargo/serde`.
pub(super) fn packages(repository: &Path, cargo_home: &Path) -> Result<BTreeMap<String, Package>> {
    let mut packages = BTreeMap::new();
    let registries = entries(&cargo_home.join("registry/src"))?;
    let lock = std::fs::read_to_string(repository.join("Cargo.lock"))?;
    for entry in lock.split("[[package]]").filter(|entry| entry.contains("registry+")) {
        let mut strings = entry.split('"').skip(1).step_by(2);
        let (name, version) = strings.next().zip(strings.next()).context("cannot parse Cargo.lock")?;
        let folder =
            registries.iter().map(|it| it.1.join(format!("{name}-{version}"))).find(|it| it.is_dir());
        let folder = folder.with_context(|| format!("{name} is missing: run cargo fetch"))?;
        packages.insert(format!("cargo/{name}"), Package { folder, is_held_out: false });
    }
    for root in TUNED_FOLDERS.into_iter().chain(HELD_OUT_FOLDERS) {
        let (registry, folder) = if root.starts_with(".venv") {
            let python =
                entries(&repository.join(root).join("lib"))?.pop().context("no Python is installed")?;
            ("pypi", python.1.join("site-packages"))
        } else {
            ("npm", repository.join(root).join("node_modules"))
        };
        let is_held_out = HELD_OUT_FOLDERS.contains(&root);
        let is_package = |(name, path): &(String, PathBuf)| {
            path.is_dir()
                && !name.starts_with('.')
                && !name.ends_with("-info")
                && !UNPINNED.contains(&name.as_str())
        };
        for (name, folder) in entries(&folder)?.into_iter().filter(is_package) {
            packages.entry(format!("{registry}/{name}")).or_insert(Package { folder, is_held_out });
        }
    }
    Ok(packages)
}

/// Returns the texts of a package's files, or a fixed sample of a large package's.
pub(super) fn texts(package: &Path) -> Result<Vec<String>> {
    let (mut folders, mut files) = (vec![package.to_owned()], Vec::new());
    while let Some(folder) = folders.pop() {
        for (name, path) in entries(&folder)? {
            let metadata = path.symlink_metadata()?;
            let is_source =
                name.rsplit_once('.').is_some_and(|(_, extension)| EXTENSIONS.contains(&extension));
            if metadata.is_dir() && name != "node_modules" {
                folders.push(path);
            } else if metadata.is_file() && is_source && metadata.len() <= FILE_BYTES_MAX {
                files.push((stable_hash(&path.strip_prefix(package)?.to_string_lossy()), path));
            }
        }
    }
    files.sort();
    let (mut texts, mut n_bytes) = (Vec::new(), 0);
    for (_, path) in files {
        let text = String::from_utf8_lossy(&std::fs::read(path)?).into_owned();
        n_bytes += text.len();
        if n_bytes > PACKAGE_BYTES_MAX {
            break;
        }
        texts.push(text);
    }
    Ok(texts)
}

fn entries(folder: &Path) -> Result<Vec<(String, PathBuf)>> {
    let entries = folder.read_dir().with_context(|| format!("cannot read {}", folder.display()))?;
    entries
        .map(|entry| Ok(entry.map(|it| (it.file_name().to_string_lossy().into_owned(), it.path()))?))
        .collect()
}
