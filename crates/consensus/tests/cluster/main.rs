//! Tests of whole replicas in one process, with real loopback sockets and a real disk.

#[cfg(test)]
mod harness;
#[cfg(test)]
mod join_and_identity;
#[cfg(test)]
mod leadership_transfer;
#[cfg(test)]
mod leases;
#[cfg(test)]
mod replica_divergence;
#[cfg(test)]
mod restart_and_catch_up;
#[cfg(test)]
mod writes;
