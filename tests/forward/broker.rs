//! A real Mosquitto on loopback, with the shipped settings, a password, and TLS for forwarders.

use std::fs;
use std::net::TcpStream;
use std::process::{Command, Stdio};

use local_cluster::free_address;
use rustix::process::{Pid, Signal, kill_process};

use super::Process;
use crate::common::cluster::SOON;
use crate::common::eventually;

const SHIPPED: &str = include_str!("../../node/deploy/forward/mosquitto.conf");

pub struct Broker {
    process: Option<Process>,
    dir: tempfile::TempDir,
    plain: String,
    tls: String,
}

impl Broker {
    pub fn start() -> Broker {
        Broker::with_settings(SHIPPED)
    }

    /// Starts it with the guide's stricter setting.
    pub fn saving_every_message() -> Broker {
        let strict = "autosave_on_changes true\nautosave_interval 1\n";
        assert!(include_str!("../../docs/guides/forwarding.md").contains(strict));
        Broker::with_settings(&SHIPPED.replace("autosave_interval 900\n", strict))
    }

    /// Starts it without the shipped settings that keep sessions over a restart.
    pub fn forgetting() -> Broker {
        Broker::with_settings("")
    }

    fn with_settings(settings: &str) -> Broker {
        let dir = tempfile::tempdir().expect("a folder");
        let [plain, tls] = [(); 2].map(|()| free_address().expect("a free port"));
        let [(host, plain_port), (tls_host, tls_port)] =
            [&plain, &tls].map(|address| address.split_once(':').expect("a port"));
        let made = rcgen::generate_simple_self_signed([tls_host.to_owned()]).expect("a certificate");
        // If root starts it, it would otherwise change to a user who can't read the folder.
        let settings = format!(
            "{settings}user root\npassword_file users\nlistener {plain_port} {host}\nlistener {tls_port} {tls_host}\ncertfile cert.pem\nkeyfile key.pem\n"
        );
        for (name, text) in [
            ("mosquitto.conf", settings),
            ("cert.pem", made.cert.pem()),
            ("key.pem", made.signing_key.serialize_pem()),
            ("password", "secret\n".to_owned()),
        ] {
            fs::write(dir.path().join(name), text).expect("a file");
        }
        let mut broker = Broker {
            process: None,
            dir,
            plain,
            tls,
        };
        broker.run("mosquitto_passwd", &["-b", "-c", "users", "site", "secret"]);
        broker.restart();
        broker
    }

    /// Stops it as a service manager does.
    pub fn stop(&mut self) {
        let mut process = self.process.take().expect("it runs");
        kill_process(Pid::from_child(&process.0), Signal::TERM).expect("a signal");
        process.0.wait().expect("it ends");
    }

    /// Kills it with -9 if it runs, and starts it.
    pub fn restart(&mut self) {
        self.process = None;
        let mut command = Command::new("mosquitto");
        command.env(
            "PATH",
            format!("{}:/usr/sbin", std::env::var("PATH").unwrap_or_default()),
        );
        command
            .args(["-c", "mosquitto.conf"])
            .current_dir(&self.dir)
            .stderr(Stdio::null());
        self.process = Some(Process(command.spawn().expect("Mosquitto is installed")));
        eventually("the broker listens", SOON, || TcpStream::connect(&self.tls).ok());
    }

    /// The table `[mqtt]` of a forwarder's file.
    pub fn table(&self) -> String {
        let dir = self.dir.path().display();
        format!(
            "[mqtt]\nurl = 'mqtts://{}'\nusername = 'site'\npassword_file = '{dir}/password'\nca = '{dir}/cert.pem'\n",
            self.tls
        )
    }

    /// Publishes a retained message.
    pub fn publish(&self, topic: &str, payload: &str, qos: u8) {
        let url = format!("mqtt://site:secret@{}/{topic}", self.plain);
        self.run(
            "mosquitto_pub",
            &["-L", &url, "-q", &qos.to_string(), "-r", "-m", payload],
        );
    }

    fn run(&self, program: &str, arguments: &[&str]) {
        let output = Command::new(program)
            .args(arguments)
            .current_dir(&self.dir)
            .output()
            .expect("Mosquitto's tools are installed");
        assert!(output.status.success(), "{output:?}");
    }
}
