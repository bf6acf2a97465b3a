//! The strong, partial and eventual stores on slow links.
