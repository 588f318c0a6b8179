//! Tests of voter changes: the autopilot, plans, leadership transfers, and their safety in any order.

#[cfg(test)]
mod autopilot;
#[cfg(test)]
mod change_previews;
#[cfg(test)]
mod cluster_fixture;
#[cfg(test)]
mod leader_placement;
#[cfg(test)]
mod leadership_transfer_target;
#[cfg(test)]
mod readiness;
#[cfg(test)]
mod replace_lost_node;
#[cfg(test)]
mod safety_properties;
