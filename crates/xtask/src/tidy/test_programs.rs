//! Checks that each crate links one program of integration tests, and that the gate runs every test.

use super::source::Source;
use std::collections::BTreeMap;

/// Returns the tests that cost another program, or that would never run.
pub(super) fn findings(sources: &[Source]) -> Vec<String> {
    let mut found = Vec::new();
    let mut folders: BTreeMap<&str, BTreeMap<&str, &Source>> = BTreeMap::new();
    for source in sources.iter().filter(|source| source.is_rust()) {
        if has_doc_test(source) {
            found.push(format!("{}: the gate runs no doc tests: write a unit test", source.path));
        }
        if let Some((package, name)) = test_root(&source.path) {
            folders.entry(package).or_default().insert(name, source);
        }
    }
    for (package, mut roots) in folders.into_iter().filter(|(_, roots)| roots.len() > 1) {
        let main = roots.remove("main").map_or("", |main| &main.code);
        for (name, source) in roots {
            if !main.contains(&format!("mod {name};")) {
                found.push(format!(
                    "{}: declare it in {package}/tests/main.rs, as `ledger` does",
                    source.path
                ));
            }
        }
    }
    found
}

/// Returns the package and the name of a file that Cargo would take for a test program.
fn test_root(path: &str) -> Option<(&str, &str)> {
    let (package, file) = path.split_once("/tests/").filter(|_| !path.contains("/src/"))?;
    let name = file.strip_suffix("/main.rs").or_else(|| file.strip_suffix(".rs"))?;
    (!name.contains('/')).then_some((package, name))
}

fn has_doc_test(source: &Source) -> bool {
    let lines = source.text.lines().map(str::trim_start);
    let fences =
        lines.filter_map(|line| line.strip_prefix("/// ```").or_else(|| line.strip_prefix("//! ```")));
    fences.step_by(2).any(|language| !["text", "json", "toml", "sh"].contains(&language))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn count(files: &[(&str, &str)]) -> usize {
        let source =
            |(path, text): &(&str, &str)| Source::new(&format!("crates/a/{path}"), (*text).to_owned());
        findings(&files.iter().map(source).collect::<Vec<_>>()).len()
    }

    #[test]
    fn a_second_test_file_must_be_a_module_of_main() {
        assert_eq!(count(&[("tests/one/main.rs", ""), ("tests/one/part.rs", "")]), 0);
        assert_eq!(count(&[("tests/one/main.rs", ""), ("tests/two.rs", "")]), 2);
        assert_eq!(count(&[("tests/main.rs", "mod one;"), ("tests/one.rs", "")]), 0);
        assert_eq!(count(&[("tests/main.rs", "// mod one;"), ("tests/one.rs", "")]), 1);
    }

    #[test]
    fn a_doc_test_is_reported_and_a_diagram_is_not() {
        assert_eq!(count(&[("src/lib.rs", "/// ```\n/// run();\n/// ```")]), 1);
        assert_eq!(count(&[("src/lib.rs", "//! ```text\n//! a -> b\n//! ```")]), 0);
    }
}
