//! The items that only Quorate's other crates use. They are unstable: any release may change them.

pub use crate::learned::choose::{TargetSet, Verdict, judge_task};
pub use crate::learned::conversation::{ControlDraw, Group, Progress, Step, StepCause, Turn};
pub use crate::learned::cost::{CostModel, output_tokens};
pub use crate::learned::examples_file::parse_tasks;
pub use crate::learned::observe::{Served, observe_request, observe_sample};
pub use crate::learned::sampling::sampling_factors;
pub use crate::learned::saving::{Comparison, Interval};
pub use crate::learned::task::{Task, UserText};
pub use crate::learned::templates::Templates;
