//! Snapshots on slow links.
