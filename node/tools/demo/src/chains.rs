//! Reads every node's block chain and compares them.

use std::time::Duration;

use causes::{Command, Failure, message};
use protocol::request::cluster::Blocks;
use protocol::response::books::audit::Block;
use session::Session;
use session::poll::Poll;
use session::wait_notice::WaitNotice;

/// How long certificates and slower nodes are waited for.
const TIMEOUT: Duration = Duration::from_secs(60);
/// The polling interval.
const PAUSE: Duration = Duration::from_millis(100);

/// A summary of the chain that all nodes agree on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Chain {
    pub(super) blocks: usize,
    /// How many seals they hold.
    pub(super) seals: u64,
    /// How many of the blocks are certified.
    pub(super) certified: usize,
    /// The fewest signatures under a certified block.
    pub(super) min_signatures: usize,
    pub(super) max_signatures: usize,
}

/// Waits until every node has the newest block certified, then compares all blocks of all nodes.
///
/// # Errors
/// `Broken` if two nodes have different blocks; `Unavailable` if certificates don't come.
pub(super) async fn compare(client: &Session) -> Result<Chain, Failure> {
    let poll = Poll::new(PAUSE, TIMEOUT);
    let waiting = WaitNotice::new(client.reporter());
    loop {
        let mut chains = Vec::new();
        for node in 0..client.len() {
            chains.push(read(client, node).await?);
        }
        let longest = chains.iter().map(Vec::len).max().unwrap_or(0);
        let complete =
            |chain: &Vec<Block>| chain.len() == longest && chain.last().is_none_or(|block| block.certified);
        if chains.iter().all(complete) {
            return equal(client, &chains);
        }
        let far: Vec<_> = chains
            .iter()
            .map(|chain| chain.iter().filter(|block| block.certified).count())
            .collect();
        if !poll.again().await {
            return Err(Failure::unavailable(message!(
                "of {longest} blocks only {far:?} are certified on the nodes after {} s; `{status}` shows more",
                TIMEOUT.as_secs();
                status = Command::new("status")
            )));
        }
        waiting.on(format!(
            "certificates: the nodes have {far:?} of {longest} blocks certified"
        ));
    }
}

/// Reads all blocks from one node's local state.
async fn read(client: &Session, node: usize) -> Result<Vec<Block>, Failure> {
    let mut chain: Vec<Block> = Vec::new();
    loop {
        let from = chain.last().map_or(0, |block| block.index + 1);
        let page = client
            .fetch_local_from(node, &Blocks::new().from(from).limit(1_000))
            .await?;
        if page.is_empty() {
            return Ok(chain);
        }
        chain.extend(page);
    }
}

fn equal(client: &Session, chains: &[Vec<Block>]) -> Result<Chain, Failure> {
    let Some(first) = chains.first() else {
        return Err(Failure::usage("there are no nodes".to_owned()));
    };
    for (node, chain) in chains.iter().enumerate().skip(1) {
        for (ours, theirs) in first.iter().zip(chain) {
            if ours.digest != theirs.digest || ours.index != theirs.index {
                let here = client.address(0);
                let there = client.address(node);
                return Err(Failure::broken(format!(
                    "{here} and {there} have different blocks: {} with {}, {} with {}",
                    ours.index, ours.digest, theirs.index, theirs.digest
                )));
            }
        }
    }
    let signatures = || {
        first
            .iter()
            .filter(|block| block.certified)
            .map(|block| block.signatures)
    };
    Ok(Chain {
        blocks: first.len(),
        seals: first.iter().map(|block| u64::from(block.count)).sum(),
        certified: first.iter().filter(|block| block.certified).count(),
        min_signatures: signatures().min().unwrap_or(0),
        max_signatures: signatures().max().unwrap_or(0),
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use phrases::{Says as _, phrase};
    use protocol::response::Hex;

    fn block(index: u64, byte: u8, signatures: usize) -> Block {
        let digest = Hex(ledger::Digest([byte; 32]));
        Block {
            index,
            count: 3,
            root: digest,
            previous: digest,
            state: digest,
            digest,
            signatures,
            certified: signatures > 1,
        }
    }

    #[test]
    fn equal_chains_are_summarised_and_a_differing_block_is_reported() {
        let client = Session::new(
            gridseal_client::Client::new(["a:1".to_owned(), "b:2".to_owned()], Duration::ZERO),
            reporter::Reporter::silent(),
        );
        let chain = vec![block(5, 0xaa, 3), block(9, 0xbb, 2), block(11, 0xcc, 0)];
        let same = equal(&client, &[chain.clone(), chain.clone()]).expect("they are equal");
        assert_eq!(
            same,
            Chain {
                blocks: 3,
                seals: 9,
                certified: 2,
                min_signatures: 2,
                max_signatures: 3
            }
        );
        let mut other = chain.clone();
        other[1] = block(9, 0xdd, 2);
        let failure = equal(&client, &[chain, other]).expect_err("they differ").message;
        assert!(
            failure.says(phrase!("a:1 and b:2")) && failure.contains("dddd"),
            "{failure}"
        );
    }
}
