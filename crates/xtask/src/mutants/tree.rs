//! A copy of some programs' crates, in a workspace of their own: a change in it costs seconds to build, and no source of
//! the program ever holds a mutation.

use super::mutant_build_workspaces::Recipe;
use super::mutation::Edit;
use crate::workspace::Metadata;
use anyhow::{Context, Result, ensure};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;
use toml::{Table, Value};

/// Where Cargo keeps each compiled crate with its fingerprint, in a profile's folder.
const UNITS: &str = "build";

/// The copy.
#[derive(Debug)]
pub(crate) struct Tree {
    recipe: &'static Recipe,
    folder: PathBuf,
    target: PathBuf,
    /// The files of the right version, by their paths from the root.
    right: BTreeMap<PathBuf, String>,
}

impl Tree {
    /// Takes in the crates as they are.
    pub(crate) fn copy(recipe: &'static Recipe, program: &Metadata) -> Result<Self> {
        let root = &program.workspace_root;
        // Never where the program is built: cargo takes crates of the same names for the same.
        let home = root.join("target/mutants").join(recipe.name);
        let crates = crates_of(recipe, program)?;
        let right = read_crates(&crates, root)?;
        let tree = Self { recipe, folder: home.join("tree"), target: home.join("target"), right };
        let manifest = manifest(&crates, recipe.own_profiles, &read(&root.join("Cargo.toml"))?)?;
        write_if_changed(&tree.folder.join("Cargo.toml"), &manifest)?;
        // The versions are those of the program; cargo drops from the copy what is not needed.
        fs::copy(root.join("Cargo.lock"), tree.folder.join("Cargo.lock"))
            .context("cannot copy Cargo.lock")?;
        tree.drop_strangers()?;
        tree.seed_from(program)?;
        Ok(tree)
    }

    /// Starts the first build from the workspace's own, so that no library is compiled twice.
    fn seed_from(&self, program: &Metadata) -> Result<()> {
        let [built, copy] = [&program.target_directory, &self.target].map(|it| it.join(self.recipe.profile));
        if copy.join(UNITS).exists() || self.recipe.own_profiles.is_some() || !built.exists() {
            return Ok(());
        }
        self.write(&[])?;
        // With the originals' times, Cargo finds a crate outdated exactly if it does so in the workspace.
        for path in self.right.keys() {
            let modified = fs::metadata(program.workspace_root.join(path))?.modified()?;
            File::open(self.folder.join(path))?.set_modified(modified)?;
        }
        copy_units(&built, &copy)
    }

    /// Writes the version that these edits make of the right one. A file that would not change is left alone, so that
    /// cargo builds no crate without need.
    fn write(&self, edits: &[Edit]) -> Result<()> {
        let mut version = self.right.clone();
        for edit in edits {
            let text =
                version.get_mut(Path::new(edit.file)).with_context(|| format!("no file {}", edit.file))?;
            *text = edit.apply(text)?;
        }
        version.iter().try_for_each(|(path, text)| write_if_changed(&self.folder.join(path), text))
    }

    /// Builds the programs with these edits, and returns their folder.
    pub(crate) fn build(&self, edits: &[Edit]) -> Result<PathBuf> {
        self.write(edits)?;
        let Recipe { targets, profile, flags, .. } = *self.recipe;
        // `cargo run` describes this program in variables that `ring` watches, so they would outdate its build.
        let is_ours = |name: &str| name.starts_with("CARGO_PKG_") || name.starts_with("CARGO_MANIFEST_");
        let output = Command::new(env!("CARGO"))
            .env_clear()
            .envs(std::env::vars_os().filter(|(name, _)| !is_ours(&name.to_string_lossy())))
            .args(["build", "--quiet", "--profile", profile, "--target-dir"])
            .arg(&self.target)
            .args(targets)
            .env("RUSTFLAGS", flags)
            .env("CARGO_INCREMENTAL", "1")
            .current_dir(&self.folder)
            .output()
            .context("cannot run cargo")?;
        ensure!(
            output.status.success(),
            "the version is no Rust:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(self.target.join(profile))
    }

    /// Removes files of an earlier copy that the program has no more.
    fn drop_strangers(&self) -> Result<()> {
        let mut present = Vec::new();
        let crates = self.folder.join("crates");
        if crates.exists() {
            collect(&crates, &mut present)?;
        }
        for path in present {
            if !self.right.contains_key(path.strip_prefix(&self.folder)?) {
                fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))?;
            }
        }
        Ok(())
    }
}

/// Copies the compiled crates from one profile's folder to another. Cargo sees nothing of an interrupted copy.
fn copy_units(from: &Path, to: &Path) -> Result<()> {
    let partial = to.join("partial");
    if partial.exists() {
        fs::remove_dir_all(&partial)?;
    }
    fs::create_dir_all(to)?;
    let copied = Command::new("cp").arg("-a").arg(from.join(UNITS)).arg(&partial).status()?;
    ensure!(copied.success(), "cannot copy {}", from.display());
    Ok(fs::rename(partial, to.join(UNITS))?)
}

fn crates_of(recipe: &Recipe, program: &Metadata) -> Result<BTreeSet<PathBuf>> {
    let names = program.members().map(|member| member.name.as_str());
    program.closure(&names.filter(|name| recipe.package.is_none_or(|it| it == *name)).collect::<Vec<_>>())
}

fn read_crates(crates: &BTreeSet<PathBuf>, root: &Path) -> Result<BTreeMap<PathBuf, String>> {
    let mut paths = Vec::new();
    for folder in crates {
        paths.push(root.join(folder).join("Cargo.toml"));
        collect(&root.join(folder).join("src"), &mut paths)?;
    }
    let mut files = BTreeMap::new();
    while let Some(path) = paths.pop() {
        let text = read(&path)?;
        for included in included_files(&text) {
            paths.push(path.with_file_name(included).canonicalize()?);
        }
        files.insert(path.strip_prefix(root)?.to_owned(), text);
    }
    Ok(files)
}

/// Returns the relative paths that a source file embeds.
fn included_files(source: &str) -> impl Iterator<Item = &str> {
    source.split("include_str!(\"").skip(1).filter_map(|rest| rest.split('"').next())
}

fn collect(folder: &Path, paths: &mut Vec<PathBuf>) -> Result<()> {
    for entry in fs::read_dir(folder).with_context(|| format!("cannot list {}", folder.display()))? {
        let path = entry?.path();
        if path.is_dir() {
            collect(&path, paths)?;
        } else {
            paths.push(path);
        }
    }
    Ok(())
}

fn read(path: &Path) -> Result<String> {
    fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))
}

fn write_if_changed(path: &Path, text: &str) -> Result<()> {
    if fs::read_to_string(path).is_ok_and(|present| present == text) {
        return Ok(());
    }
    let folder = path.parent().context("every file of the copy is in its folder")?;
    fs::create_dir_all(folder).with_context(|| format!("cannot make {}", folder.display()))?;
    fs::write(path, text).with_context(|| format!("cannot write {}", path.display()))
}

/// The manifest of the copy: what the crates take from the one of the program, and profiles of its own.
fn manifest(crates: &BTreeSet<PathBuf>, profiles: Option<&str>, root: &str) -> Result<String> {
    let mut root: Table = root.parse().context("the manifest of the workspace is no TOML")?;
    let workspace = root.get_mut("workspace").and_then(Value::as_table_mut).context("it has no workspace")?;
    let members = crates.iter().map(|folder| Value::from(folder.to_string_lossy().into_owned()));
    workspace.insert("members".to_owned(), Value::Array(members.collect()));
    let dependencies =
        workspace.get_mut("dependencies").and_then(Value::as_table_mut).context("it has no dependencies")?;
    dependencies.retain(|_, dependency| is_at_hand(crates, dependency));
    if let Some(profiles) = profiles {
        root.insert("profile".to_owned(), Value::Table(profiles.parse()?));
    }
    Ok(root.to_string())
}

/// Whether a dependency comes from a registry or is in the copy.
fn is_at_hand(crates: &BTreeSet<PathBuf>, dependency: &Value) -> bool {
    let path = dependency.get("path").and_then(Value::as_str);
    path.is_none_or(|path| crates.contains(Path::new(path)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mutants::mutant_build_workspaces::NODES;

    #[test]
    fn the_copy_has_the_files_that_its_sources_embed() -> Result<()> {
        let workspace = Metadata::load()?;
        let files = read_crates(&crates_of(&NODES, &workspace)?, &workspace.workspace_root)?;
        assert!(files.contains_key(Path::new("crates/prices/data/models.json")));
        Ok(())
    }

    /// Fails when a new Cargo arranges its folders differently.
    #[test]
    fn cargo_does_not_compile_a_copied_build_again() -> Result<()> {
        let folder = tempfile::tempdir()?;
        let root = folder.path();
        let manifest = "[workspace]\n[package]\nname = 'empty'\nedition = '2024'";
        write_if_changed(&root.join("Cargo.toml"), manifest)?;
        write_if_changed(&root.join("src/lib.rs"), "")?;
        let is_fresh = |target: &str| -> Result<bool> {
            let arguments = ["build", "--offline", "--message-format", "json", "--target-dir", target];
            let output = Command::new(env!("CARGO")).args(arguments).current_dir(root).output()?;
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
            Ok(String::from_utf8(output.stdout)?.contains(r#""fresh":true"#))
        };
        assert!(!is_fresh("first")?);
        write_if_changed(&root.join("second/debug/partial/interrupted"), "")?;
        copy_units(&root.join("first/debug"), &root.join("second/debug"))?;
        assert!(is_fresh("second")?);
        Ok(())
    }

    #[test]
    fn the_manifest_keeps_what_the_crates_take_from_it_and_knows_no_other_crate() -> Result<()> {
        let root = r#"
            [workspace]
            members = ["crates/*"]
            [workspace.dependencies]
            quorate-ledger = { path = "crates/ledger" }
            quorate-node = { path = "crates/node" }
            serde = "1"
            [profile.release]
            lto = "thin"
        "#;
        let crates = BTreeSet::from([PathBuf::from("crates/ledger")]);
        let profiles = Some("[release]\nlto = false");
        let made: Table = manifest(&crates, profiles, root)?.parse()?;
        assert_eq!(made["workspace"]["members"].as_array(), Some(&vec![Value::from("crates/ledger")]));
        let dependencies = made["workspace"]["dependencies"].as_table().context("a table")?;
        assert_eq!(dependencies.keys().collect::<Vec<_>>(), ["quorate-ledger", "serde"]);
        assert_eq!(made["profile"]["release"]["lto"].as_bool(), Some(false));
        Ok(())
    }
}
