//! Tests that compare the parser with the recorded answers of real servers.

mod answers;
mod cases;
mod replay;
mod tags;
