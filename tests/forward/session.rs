//! The forwarder's session and connection at the broker.

use local_cluster::read_log;
use phrases::{Says as _, phrase};

use super::broker::Broker;
use super::{Forwarder, meter, trading};
use crate::common::cluster::SOON;
use crate::common::eventually;

#[test]
#[ignore = "needs Mosquitto: run by `.ci/run`"]
fn external_a_new_folder_takes_over_the_session_and_drops_removed_meters() {
    let ((parties, _network), broker) = (trading(900, &["roof"]), Broker::start());
    let [coop, factory, _] = &parties.all;
    let roof = broker.table() + &meter("coop/roof", false);
    drop(Forwarder::start(
        coop,
        &(roof.clone() + &meter("coop/shed", false)),
    ));
    for (topic, wh) in [("coop/shed", "7"), ("coop/roof", "100"), ("coop/roof", "110")] {
        broker.publish(topic, wh, 1);
    }
    // It gets the queue, and then the retained message.
    let second = Forwarder::start(factory, &roof);
    second.wait_for("readings_total", 3);
    second.wait_for("problems_total{kind=\"unknown_topic\"}", 1);
    // The cancellation may still be under way, so it is tried until only the roof's message arrives.
    let mut readings = 3;
    eventually("the shed's messages no longer arrive", SOON, || {
        let messages = second.metric("messages_total")?;
        broker.publish("coop/shed", "8", 1);
        broker.publish("coop/roof", "110", 1);
        readings += 1;
        second.wait_for("readings_total", readings);
        (second.metric("messages_total")? == messages + 1).then_some(())
    });

    let _first = Forwarder::spawn(coop, &roof);
    second.wait_for("problems_total{kind=\"evicted\"}", 1);
    assert!(read_log(&second.log).contains("`client_id`"));
}

#[test]
#[ignore = "needs Mosquitto: run by `.ci/run`"]
fn external_a_lost_session_is_reported_and_a_kept_one_is_not() {
    const LOST: &str = "problems_total{kind=\"session_lost\"}";
    let (parties, _network) = trading(900, &["roof"]);
    let [coop, factory, _] = &parties.all;

    for (party, mut broker, losses) in [(coop, Broker::forgetting(), 1), (factory, Broker::start(), 0)] {
        let forwarder = Forwarder::start(party, &(broker.table() + &meter("coop/roof", false)));
        broker.publish("coop/roof", "100", 1);
        forwarder.wait_for("readings_total", 1);
        assert_eq!(forwarder.metric(LOST).unwrap_or(0), 0);

        broker.stop();
        forwarder.wait_for("problems_total{kind=\"broker\"}", 1);
        broker.restart();
        forwarder.wait_for("broker_connected", 1);
        assert_eq!(forwarder.metric(LOST).unwrap_or(0), losses);
    }
}

#[test]
#[ignore = "needs Mosquitto: run by `.ci/run`"]
fn external_a_refused_certificate_is_explained() {
    let ((parties, _network), broker) = (trading(900, &[]), Broker::start());
    let stranger = rcgen::generate_simple_self_signed(["stranger".to_owned()]).expect("a certificate");
    std::fs::write(parties.all[0].dir.join("ca.pem"), stranger.cert.pem()).expect("a file");
    let table = broker.table();
    let (login, _) = table.split_once("ca = ").expect("a certificate");
    let forwarder = Forwarder::spawn(
        &parties.all[0],
        &format!("{login}ca = 'ca.pem'\n{}", meter("coop/roof", false)),
    );
    forwarder.wait_for("problems_total{kind=\"broker\"}", 1);
    let log = read_log(&forwarder.log);
    assert!(
        log.says(phrase!("its certificate is refused")) && log.contains("subjectAltName=IP:127."),
        "{log}"
    );
}
