//! Who votes: what the autopilot wishes for, what plans say, and that no order of changes breaks what both promise.

#[cfg(test)]
mod autopilot;
#[cfg(test)]
mod change_plans;
#[cfg(test)]
mod cluster_fixture;
#[cfg(test)]
mod leader_choice;
#[cfg(test)]
mod safety_properties;
