//! Raft on slow links.
