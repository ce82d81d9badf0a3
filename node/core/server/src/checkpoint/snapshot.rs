//! A node's snapshot: its certificate, the kept log and the ledger, in this order. The first two are
//! optional.

use bytes::Bytes;
use ledger::checkpoint::{Anchor, Certificate, Checkpoint, Context, DigestCache, RULES};
use ledger::state::snapshot::Captured;
use ledger::{Digest, Ledger};
use raft::{Attachment, Capture, Position};

use crate::archive::attachment;
use crate::audit::kept_log::Contents;

/// Why a snapshot of earlier rules is refused.
const UNCERTIFIED: &str = "it has no certificate, which this cluster requires";

/// A decoded snapshot. Nothing in it is checked yet.
pub(crate) struct Snapshot {
    pub(crate) certificate: Option<Certificate>,
    pub(crate) kept: Option<Contents>,
    pub(crate) ledger: Ledger,
    /// The digests of the ledger's books, if there is a certificate.
    pub(super) digests: DigestCache,
}

impl Snapshot {
    pub(crate) fn decode(body: &[u8]) -> Result<Snapshot, String> {
        let (certificate, _) =
            Certificate::split(body).map_err(|error| format!("the snapshot's certificate: {error}"))?;
        let (kept, ledger_bytes) =
            Contents::split(body).map_err(|error| format!("the snapshot's kept log: {error}"))?;

        // With a certificate, `check` compares the state with the signed digest, so no checksum is needed.
        let restored = match certificate {
            Some(_) => Ledger::restore_unchecked(ledger_bytes),
            None => Ledger::restore(ledger_bytes).map(|ledger| (ledger, DigestCache::default())),
        };
        let (ledger, digests) = restored.map_err(|error| error.to_string())?;
        Ok(Snapshot {
            certificate,
            kept,
            ledger,
            digests,
        })
    }

    /// Checks all that needs no files. Only a snapshot of earlier rules may lack a certificate.
    pub(crate) fn check(&self, anchor: &Anchor, position: &Position) -> Result<(), String> {
        let ledger = &self.ledger;
        let genesis = anchor.genesis();
        let cluster = ledger.cluster();
        let applied = ledger.applied();
        let index = position.index();

        if ledger.genesis().is_some_and(|own| own != genesis) {
            return Err(format!(
                "the snapshot is of cluster {cluster}, not {}",
                genesis.cluster()
            ));
        }
        if applied != Some(index) {
            return Err(format!(
                "the snapshot's ledger has applied {applied:?}, not {index}"
            ));
        }
        // The signer relies on the indexes rising along the chain.
        if ledger.head().is_some_and(|block| block.header.index > index) {
            return Err(format!("the snapshot has a block after its last entry, {index}"));
        }
        if genesis.keeps_log() && self.kept.is_none() {
            return Err("the snapshot lacks the log that this cluster keeps".to_owned());
        }
        self.check_certificate(anchor, position)
    }

    /// Checks that the voters signed exactly this state (docs/internals/rules.md, "Checkpoints").
    fn check_certificate(&self, anchor: &Anchor, position: &Position) -> Result<(), String> {
        let Some(certificate) = &self.certificate else {
            let is_required = anchor.genesis().rules() >= Some(RULES) || self.ledger.rules() >= RULES;
            if is_required {
                return Err(UNCERTIFIED.to_owned());
            }
            return Ok(());
        };
        self.check_signers(anchor, position)?;

        let state = State::capture(&self.ledger, self.kept.clone());
        let digest = state.map(|state| state.digest(&mut self.digests.clone()));
        if digest != Some(certificate.digest) {
            return Err("its state is not the one that the voters signed".to_owned());
        }
        self.ledger.check_derived().map_err(|error| error.to_string())
    }

    /// Checks the certificate's signatures, but not that the state has its digest.
    pub(crate) fn check_signers(&self, anchor: &Anchor, position: &Position) -> Result<(), String> {
        let certificate = self.certificate.as_ref().ok_or(UNCERTIFIED)?;
        let context = Context::new(&self.ledger, position.digest());
        anchor
            .verify(&context, certificate)
            .map_err(|error| error.to_string())
    }
}

/// A node's state at a checkpoint.
pub(crate) struct State {
    ledger: Checkpoint,
    kept: Option<Contents>,
    /// The files that it refers to.
    pub(crate) files: Vec<Attachment>,
}

impl State {
    /// Captures the state; `None` while files from before rules 4 lack their digests.
    pub(crate) fn capture(ledger: &Ledger, kept: Option<Contents>) -> Option<State> {
        if kept
            .as_ref()
            .is_some_and(|kept| !kept.chunks_without_digest().is_empty())
        {
            return None;
        }
        Some(State {
            ledger: ledger.checkpoint()?,
            files: files_of(ledger, kept.as_ref()),
            kept,
        })
    }

    /// The digest that the voters sign. It reads no file.
    pub(crate) fn digest(&self, cache: &mut DigestCache) -> Digest {
        let kept = self.kept.as_ref().map(Contents::digests);
        self.ledger.digest(&kept.unwrap_or_default(), cache)
    }

    /// The snapshot with this certificate.
    pub(crate) fn certified(self, certificate: Certificate) -> Capture {
        assemble(
            Some(certificate),
            self.kept,
            self.ledger.into_captured(),
            self.files,
        )
    }
}

/// A snapshot without a certificate, as under rules 3 and earlier.
pub(crate) fn uncertified(ledger: &Ledger, kept: Option<Contents>) -> Capture {
    let files = files_of(ledger, kept.as_ref());
    assemble(None, kept, ledger.capture(), files)
}

/// The files that a snapshot refers to.
pub(crate) fn files_of(ledger: &Ledger, kept: Option<&Contents>) -> Vec<Attachment> {
    let chunks = kept.into_iter().flat_map(|kept| kept.chunks.iter().cloned());
    ledger.snapshot_files().map(attachment).chain(chunks).collect()
}

fn assemble(
    certificate: Option<Certificate>,
    kept: Option<Contents>,
    ledger: Captured,
    attachments: Vec<Attachment>,
) -> Capture {
    let encode = move |emit: &mut dyn FnMut(Bytes)| {
        if let Some(certificate) = &certificate {
            emit(certificate.to_prefix().into());
        }
        if let Some(kept) = kept {
            emit(kept.encode(certificate.is_some()).into());
        }
        ledger.encode(&mut |piece| emit(piece.into()));
    };
    Capture {
        encode: Box::new(encode),
        attachments,
    }
}
