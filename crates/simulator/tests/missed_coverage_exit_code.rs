//! A campaign that misses a coverage state must not report success.

use std::process::Command;

#[test]
fn a_campaign_that_misses_a_state_exits_with_code_3() {
    let simulator = env!("CARGO_BIN_EXE_quorate-simulator");
    let run = |more: &[&str]| {
        let output = Command::new(simulator).args(["--seeds", "2"]).args(more).output().expect("it runs");
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, output) = run(&[]);
    assert_eq!(code, Some(3), "{output}");
    assert!(output.contains("UNKNOWN: never reached: ["), "{output}");
    assert_eq!(run(&["--any-coverage"]).0, Some(0));
}
