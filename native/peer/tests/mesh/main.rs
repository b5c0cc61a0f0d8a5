//! Several nodes in one process, over real sockets on loopback and over the simulated world.

mod authentication;
mod ca;
mod cache;
mod cluster;
mod cores;
mod failure;
mod growth;
mod paced;
mod piggyback;
mod rdma;
mod rdma_failover;
mod rdma_tls;
mod replacement;
mod simulated;
mod simulated_tls;
mod tls;
mod traffic;
