//! Paxos on slow links.
