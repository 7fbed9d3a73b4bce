//! Tests of the mirror with real SQLite.
