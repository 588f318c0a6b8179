//! The disks, network, clocks and processes that the real node code runs on in a simulation.

pub(crate) mod crash_at_chosen_point;
pub(crate) mod crashing_disk;
pub(crate) mod drifting_clock;
pub(crate) mod faulty_network;
pub(crate) mod node_process;
pub(crate) mod peer_sockets;
