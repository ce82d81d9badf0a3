//! The demonstration that `up` runs: the worked example of the EAF's balancing tutorial, then a week of a
//! SimBench-derived street.
//!
//! It is an ordinary HTTP client: every figure it prints was read from the nodes, and any mismatch is an
//! error.

mod chains;
mod figures;
mod history;
pub mod live;
mod load;
pub mod market;
mod own_data;
mod proof;
mod random;
mod street;
mod tutorial;
mod week;

use std::path::Path;

use causes::{Failure, Kind};
use formatting::thousands;
use session::Session;
use terminal::{errln, outln};
use tokio::time::Instant;

use self::figures::Figures;
use self::street::Street;

pub use own_data::booked_epochs;
pub use proof::SavedProof;
pub use week::{Meter, Week};

/// Runs the demonstration, or what is missing of it, and prints what it shows. `epochs` limits the week.
/// Returns the proof of one of its seals, or `None` if it was left out of a user's own ledger, which
/// `is_forced` overrides.
pub async fn run(
    client: &Session,
    data: &Path,
    epochs: Option<usize>,
    is_forced: bool,
) -> Result<Option<SavedProof>, Failure> {
    if !is_forced && let Some(example) = own_data::find(client, 0).await? {
        errln!(
            "The demonstration is left out, because this ledger has data of its own, such as {example}. To add it anyway, for good, \
             pass --demo. To see it in a new ledger, pass --data DIR."
        );
        return Ok(None);
    }
    outln!(
        "\nThe EAF tutorial: seller1 passes production1's 500 Wh on to bigbalancer, and takes 200 Wh back for buyer1."
    );
    for line in tutorial::run(client).await? {
        outln!("  {line}");
    }

    let week = match epochs {
        Some(epochs) => Week::shipped().first(epochs),
        None => Week::shipped(),
    };
    let street = Street::generate(&week);
    outln!(
        "\nThe community week: {} meters, {} quarter-hours, derived from SimBench (https://simbench.de), whose data are under\n  \
         the Open Database License (https://opendatacommons.org/licenses/odbl/1-0/).\n  \
         The plants' owners and their {} PPAs with neighbours are made up. Solar power counts as 40 g of CO2 per kWh.",
        week.meters.len(),
        week.epochs.len(),
        street.contracts.len()
    );
    let started = Instant::now();
    load::prepare(client, &week, &street).await?;
    let done = load::run(client, &week).await?;
    let booked = if done.settled == 0 && done.sealed == 0 {
        "Already booked: nothing was booked again".to_owned()
    } else {
        format!(
            "{} meter values booked and {} epochs sealed in {:.1} s",
            thousands(i128::from(done.settled)),
            done.sealed,
            started.elapsed().as_secs_f64()
        )
    };

    let chain = chains::compare(client).await?;
    let figures = read_figures(client, &week).await?;
    outln!("{booked}. The nodes' totals match the data:");
    for line in figures.lines() {
        outln!("  {line}");
    }
    outln!(
        "All {} nodes have the same chain of {} seals in {} blocks, {} of them certified, by {} to {} nodes.",
        client.len(),
        thousands(i128::from(chain.seals)),
        thousands(chain.blocks as i128),
        thousands(chain.certified as i128),
        chain.min_signatures,
        chain.max_signatures
    );

    let proof = proof::run(client, &week, &street, data).await?;
    Ok(Some(proof))
}

async fn read_figures(client: &Session, week: &Week) -> Result<Figures, Failure> {
    match figures::read(client, week).await {
        // Automatic sealing may seal, between two reads, the one epoch that interrupted live trading left
        // open.
        Err(failure) if failure.kind == Kind::Broken => figures::read(client, week).await,
        figures => figures,
    }
}
