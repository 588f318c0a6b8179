//! Writes a run's results: a self-contained `report.html`, `summary.json`, and `history.edn` for Jepsen's
//! checkers.

mod extract_plot_data;
mod html_page;
mod summary_json;
mod svg_plots;

use crate::checkers::{self, Finding};
use crate::history::event_payload_types::Plan;
use crate::history::{History, edn_export, pair_invocations_with_completions};
use anyhow::{Context, Result};
use extract_plot_data::Timeline;
use std::fs::{self, File};
use std::io::{BufWriter, Write};
use std::path::Path;
use summary_json::Summary;

/// Writes the three files into `folder`.
///
/// # Errors
/// Fails if a file cannot be written.
pub(crate) fn write(history: &History, findings: &[Finding], folder: &Path) -> Result<()> {
    // A malformed history already has a finding, so show as much of it as possible.
    let plans: Vec<(usize, Plan)> =
        pair_invocations_with_completions::standalone_events(history, "plan").unwrap_or_default();
    let plan = plans.into_iter().map(|(_, plan)| plan).next().unwrap_or_default();
    let summary = Summary { verdict: checkers::overall(findings), plan: &plan, findings };
    let page = html_page::page(&summary, history, &Timeline::of(history));
    let put = |name: &str, text: &[u8]| {
        let path = folder.join(name);
        fs::write(&path, text).with_context(|| format!("cannot write {}", path.display()))
    };
    put("summary.json", &serde_json::to_vec_pretty(&summary)?)?;
    put("report.html", page.as_bytes())?;
    let mut file = BufWriter::new(File::create(folder.join("history.edn"))?);
    edn_export::write(history, &mut file)?;
    Ok(file.flush()?)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::Expectations;
    use std::collections::BTreeMap;

    const RUN: &str = r#"
        {"process":"run","type":"info","f":"plan","value":{"seed":7,"workload":"registers","nemeses":["kill"],"nodes":["n1","n2"],"seconds":1,"commit":"c0ffee","command":"quorate-jepsen run --seed 7","began_at_ms":0},"time":0}
        {"process":"nemesis","type":"invoke","f":"break","value":{"fault":1,"nemesis":"kill","kind":"<x>","nodes":["n2"],"effect":"crashed"},"time":100000000}
        {"process":"nemesis","type":"ok","f":"break","value":{"fault":1,"nemesis":"kill","kind":"<x>","nodes":["n2"],"effect":"crashed"},"time":200000000}
        {"process":1,"type":"invoke","f":"write","value":["<x>",1],"time":300000000,"node":"n1"}
        {"process":1,"type":"ok","f":"write","value":["<x>",1],"time":400000000,"node":"n1"}
        {"process":2,"type":"invoke","f":"read","value":["<x>",null],"time":500000000,"node":"n1"}
        {"process":2,"type":"ok","f":"read","value":["<x>",2],"time":600000000,"node":"n1"}"#;

    fn report() -> BTreeMap<String, String> {
        let history = History::read(RUN.trim_start().as_bytes()).expect("events");
        let folder = tempfile::tempdir().expect("a folder");
        write(&history, &checkers::check_all(&history, &Expectations::default()), folder.path())
            .expect("written");
        let files = fs::read_dir(folder.path()).expect("a folder").map(|entry| entry.expect("a file"));
        let read = |path| fs::read_to_string(path).expect("text");
        files.map(|file| (file.file_name().to_string_lossy().into_owned(), read(file.path()))).collect()
    }

    #[test]
    fn the_page_shows_the_violation_and_needs_no_other_file() {
        let page = &report()["report.html"];
        for part in [
            "<span class=invalid>invalid</span> registers against kill",
            "register &lt;x&gt; is not linearizable: Read(Some(2)) fits nowhere",
            "kill (n2: crashed), 0.1 to 0.6 s",
            "git checkout c0ffee\nmake binaries\ncargo run -p quorate-jepsen -- run --seed 7",
        ] {
            assert!(page.contains(part), "{part} is missing in {page}");
        }
        let outside = ["http:", "https:", "src=", "href=", "url(", "@import", "<x>"];
        assert_eq!(outside.into_iter().find(|part| page.contains(part)), None);
        let (opened, closed) = (page.matches("<svg").count(), page.matches("</svg>").count());
        assert_eq!((opened, closed), (3, 3));
    }

    #[test]
    fn a_summary_is_for_machines_and_the_history_for_other_checkers() {
        let files = report();
        let summary: serde_json::Value = serde_json::from_str(&files["summary.json"]).expect("JSON");
        assert_eq!((&summary["verdict"], &summary["plan"]["seed"]), (&"invalid".into(), &7.into()));
        assert_eq!(files["history.edn"].lines().count(), 7);
    }
}
