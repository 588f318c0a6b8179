//! Seeded examples for a learned route, for measurements that have no data set.

use quorate_routing::SeededRng;
use serde_json::json;

/// Each task, with the percentage that the cheap target gets right. The strong one gets 85 % of each.
const TASKS: [(&str, u64); 6] =
    [("Greet", 85), ("Spell", 83), ("List", 79), ("Explain", 73), ("Solve", 62), ("Prove", 45)];

/// Returns JSON lines, as `quorate route train` reads them.
pub(crate) fn generate(count: usize, [cheap, strong]: [&str; 2]) -> String {
    let mut rng = SeededRng::of_request(0);
    let line = |(task, right): &(&str, u64)| {
        let topic: String = (0..3 + rng.below(6)).map(|_| char::from(b'a' + rng.below(26) as u8)).collect();
        let difficulty = rng.below(100);
        let scores = json!({ cheap: difficulty < *right, strong: difficulty < 85 });
        format!("{}\n", json!({ "prompt": format!("{task} {topic}."), "scores": scores }))
    };
    TASKS.iter().cycle().take(count).map(line).collect()
}
