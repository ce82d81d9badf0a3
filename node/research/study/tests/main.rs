//! Tests of the study crate's public interface.

#![allow(unreachable_pub, reason = "a test is no API")]

mod as_metered;
mod auction;
mod batteries;
mod causes;
mod certified;
mod cluster_market;
mod combinations;
mod conservation;
mod corporate;
mod dated;
mod fairness;
mod files;
mod flexible;
mod folder;
mod gap;
mod invoices;
mod keys;
mod laws;
mod limits;
mod lines;
mod merit_order;
mod missing;
mod names;
mod operation;
mod overlaps;
mod overwriting;
mod prices;
mod random;
mod ratios;
mod report;
mod rows;
mod seals;
mod series;
mod street;
mod sweeps;
mod terms;
mod trades;
mod typed;
mod welfare;
