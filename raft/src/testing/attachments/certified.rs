//! Checkpoints, and peers that forge snapshots and files. A shared list of the captured states replaces
//! signatures.

use super::*;
use crate::{Forger, Offer, Outgoing, Position, SnapshotVerifier, VerifyError};

const CHECKPOINT: Bytes = Bytes::from_static(b"checkpoint");

/// A position's digest, a body and its files.
type Certified = ([u8; 32], Bytes, Vec<Attachment>);

#[derive(Clone)]
struct Member {
    disk: MemoryDisk,
    mover: Mover,
    certified: Arc<Mutex<Vec<Certified>>>,
    captured: Arc<Mutex<Vec<(Position, Capture)>>>,
    requested: Arc<AtomicBool>,
    refused: Arc<Mutex<BTreeSet<u64>>>,
    forges: bool,
}

impl Member {
    fn new(disk: MemoryDisk, certified: &Arc<Mutex<Vec<Certified>>>, forges: bool) -> Member {
        Member {
            mover: Mover::new(&disk),
            disk,
            certified: Arc::clone(certified),
            captured: Arc::default(),
            requested: Arc::default(),
            refused: Arc::default(),
            forges,
        }
    }

    /// Saves the checkpoint at `index`, and waits until the log is purged.
    async fn save(&self, replica: &Replica, index: u64) {
        replica.wait_applied(index, TIMEOUT).await.expect("it follows");
        let (position, capture) = self.captured.lock().pop().expect("a checkpoint");
        replica.save_snapshot(position, capture);
        let mut status = replica.watch_status();
        let purged = status.wait_for(|status| status.purged == Some(index));
        timeout(TIMEOUT, purged).await.expect("purged").expect("alive");
    }
}

impl StateMachine for Member {
    fn prepare(&mut self, batch: &[Committed]) -> Option<BoxFuture<'static, Result<(), AttachmentError>>> {
        self.mover.prepare(batch)
    }

    fn apply(&mut self, batch: Vec<Committed>) {
        self.mover.apply(batch);
    }

    fn snapshot(&mut self) -> Capture {
        panic!("an uncertified snapshot was taken")
    }

    fn restore(&mut self, snapshot: Bytes, index: u64) -> Result<(), RestoreError> {
        self.mover.restore(snapshot, index)
    }

    fn request_checkpoint(&mut self) -> bool {
        self.requested.store(true, Ordering::Relaxed);
        true
    }

    fn is_checkpoint(&self, entry: &Committed) -> bool {
        entry.payload == Payload::App(CHECKPOINT)
    }

    fn checkpoint(&mut self, position: Position) {
        assert_eq!(self.mover.state.lock().open.last(), Some(&CHECKPOINT));
        let (digest, files) = (position.digest(), self.mover.files());
        (self.mover.snapshot().encode)(&mut |body| self.certified.lock().push((digest, body, files.clone())));
        self.captured.lock().push((position, self.mover.snapshot()));
    }

    fn verifier(&self) -> Option<Arc<dyn SnapshotVerifier>> {
        Some(Arc::new(self.clone()))
    }

    fn forger(&self) -> Option<Arc<dyn Forger>> {
        self.forges.then(|| Arc::new(self.clone()) as Arc<dyn Forger>)
    }

    fn attachments(&self) -> Option<Attachments> {
        self.mover.attachments()
    }

    fn attached(&self) -> BTreeSet<String> {
        self.mover.attached()
    }
}

impl SnapshotVerifier for Member {
    fn verify<'a>(&'a self, offer: &'a Offer<'a>) -> BoxFuture<'a, Result<(), VerifyError>> {
        Box::pin(async move {
            for file in offer.attachments {
                offer.read(file).await?;
            }
            let offered = (
                offer.position.digest(),
                offer.body.clone(),
                offer.attachments.to_vec(),
            );
            let is_certified = self.certified.lock().contains(&offered);
            is_certified
                .then_some(())
                .ok_or(VerifyError::Invalid("not certified".into()))
        })
    }

    fn refused(&self, sender: u64, _reason: &str) {
        self.refused.lock().insert(sender);
    }
}

impl Forger for Member {
    /// Sends other bytes under the name and length of the first file.
    fn snapshot<'a>(&'a self, outgoing: &'a mut Outgoing) -> BoxFuture<'a, io::Result<()>> {
        let first = &mut outgoing.attachments[0];
        let content = vec![7; usize::try_from(first.bytes).expect("small")];
        *first = Attachment::of(first.name.clone(), &content);
        outgoing.contents.insert(first.clone(), content.into());
        Box::pin(async { Ok(()) })
    }

    fn file(&self, content: &mut [u8]) {
        content[0] ^= 1;
    }
}

/// A leader that forges and two learners, all with two files.
async fn group(network: &MemoryNetwork) -> ([Member; 3], Vec<Replica>) {
    let certified = Arc::default();
    let members = [true, false, false].map(|forges| Member::new(MemoryDisk::default(), &certified, forges));
    let mut replicas = vec![leader(&members[0].disk, network, &members[0]).await];
    replicas[0]
        .wait_applied(1, TIMEOUT)
        .await
        .expect("its membership is committed");
    for (id, member) in (2..).zip(&members[1..]) {
        replicas.push(
            start(id, &member.disk, network, member)
                .await
                .expect("an empty disk"),
        );
        replicas[0]
            .add_learner(id, PeerAddr(format!("node{id}")))
            .await
            .expect("it leads");
    }
    for n in 0..20 {
        let index = replicas[0].propose(vec![payload(n)]).await.expect("it leads")[0];
        for replica in &replicas {
            replica.wait_applied(index, TIMEOUT).await.expect("it follows");
        }
    }
    (members, replicas)
}

#[tokio::test(start_paused = true)]
async fn only_a_saved_checkpoint_becomes_a_snapshot() {
    let (members, replicas) = group(&MemoryNetwork::default()).await;
    let batch = vec![payload(20), CHECKPOINT, CHECKPOINT, payload(21)];
    let indexes = replicas[0].propose(batch).await.expect("it leads");
    assert!(
        replicas[0]
            .trigger_snapshot(Duration::from_secs(2))
            .await
            .is_err()
    );
    assert!(members[0].requested.load(Ordering::Relaxed));
    assert_eq!(
        (snapshots(&members[0].disk), replicas[0].status().purged),
        (Vec::new(), None)
    );
    let positions: BTreeSet<[u8; 32]> = members[0].certified.lock().iter().map(|one| one.0).collect();
    assert_eq!(positions.len(), 2, "all members have the same two positions");

    members[0].save(&replicas[0], indexes[2]).await;
    let (older, capture) = members[0].captured.lock().pop().expect("two checkpoints");
    assert_eq!(older.index(), indexes[1]);
    replicas[0].save_snapshot(older, capture);
    assert!(
        replicas[0]
            .trigger_snapshot(Duration::from_secs(2))
            .await
            .is_err()
    );
    assert_eq!(
        snapshots(&members[0].disk),
        [format!("snapshot/{:020}.snap", indexes[2])]
    );
}

#[tokio::test(start_paused = true)]
async fn a_forged_snapshot_changes_nothing_and_another_member_supplies_a_valid_one() {
    let network = MemoryNetwork::default();
    let ([forger, honest, lagging], replicas) = group(&network).await;
    let index = replicas[0].propose(vec![CHECKPOINT]).await.expect("it leads")[0];
    lagging.save(&replicas[2], index).await;
    replicas[2].shutdown().await.expect("no fault");
    let before = (archived(&lagging.disk), snapshots(&lagging.disk));
    write(&replicas[0], 20..40).await;
    let index = replicas[0].propose(vec![CHECKPOINT]).await.expect("it leads")[0];
    forger.save(&replicas[0], index).await;

    let lagging = Member::new(lagging.disk, &forger.certified, false);
    let back = start(3, &lagging.disk, &network, &lagging)
        .await
        .expect("a good disk");
    assert!(
        back.wait_applied(index, Duration::from_secs(10)).await.is_err(),
        "only the forger has a snapshot"
    );
    assert_eq!(*lagging.refused.lock(), BTreeSet::from([1]));
    assert_eq!((archived(&lagging.disk), snapshots(&lagging.disk)), before);
    assert_eq!(lagging.mover.payloads().await.expect("undamaged").len(), 21);
    assert_eq!(lagging.mover.attachments.health(), (0, 0), "no file was replaced");

    honest.save(&replicas[1], index).await;
    let last = replicas[0]
        .propose(vec![payload(40)])
        .await
        .expect("it still leads")[0];
    back.wait_applied(last, TIMEOUT)
        .await
        .expect("it follows the log again");
    let expected = forger.mover.payloads().await.expect("undamaged");
    assert_eq!(lagging.mover.payloads().await.expect("undamaged"), expected);
    assert_eq!(*lagging.refused.lock(), BTreeSet::from([1]));
    assert_eq!(archived(&lagging.disk), lagging.attached());
}

#[tokio::test(start_paused = true)]
async fn a_repair_reports_a_forged_file_and_asks_the_next_member() {
    let ([_, _, member], _replicas) = group(&MemoryNetwork::default()).await;
    member
        .disk
        .delete(&format!("archive/{}", member.mover.files()[0].name));
    let expected: Vec<Bytes> = (0..20).map(payload).collect();
    assert_eq!(member.mover.payloads().await.expect("repaired"), expected);
    assert_eq!(*member.refused.lock(), BTreeSet::from([1]));
    assert_eq!(archived(&member.disk), member.attached());
}
