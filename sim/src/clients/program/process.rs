//! A program's processes and its data directory. Neither outlives the simulator, however that ends.

use std::io::{self, PipeReader};
use std::os::unix::fs::DirBuilderExt as _;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};

use config::identity;
use ledger::Genesis;
use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process_group};

use crate::clients::workload::genesis::key;
use crate::scenario::program_spec::ProgramSpec;

/// The leader of a program's process group. Its input closes when the simulator dies, even by SIGKILL, and it
/// then cleans up.
const GUARD: &str = r#"trap '' HUP INT TERM; read _; rm -rf -- "$1"; kill -s KILL 0"#;

/// A process group and a temporary directory. Dropping it kills the one and removes the other.
pub(super) struct Process {
    guard: Child,
    program: Option<Child>,
    data: PathBuf,
}

impl Process {
    /// Creates the process group, and a directory with the cluster's genesis and keys, like that of
    /// `gridseal up`.
    pub(super) fn prepare(seed: u64, genesis: &Genesis) -> io::Result<Process> {
        let mut suffix = [0; 8];
        identity::os_entropy(&mut suffix)?;
        let data =
            std::path::absolute(std::env::temp_dir())?.join(format!("gridseal-sim-{}", hex::encode(suffix)));
        let guard = Command::new("/bin/sh")
            .args(["-c", GUARD, "gridseal-sim-guard"])
            .arg(&data)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .process_group(0)
            .spawn()?;
        let process = Process {
            guard,
            program: None,
            data,
        };
        let data = process.data();
        let created = std::fs::DirBuilder::new().mode(0o700).create(data);
        created.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", data.display())))?;
        identity::write_genesis(data, genesis).map_err(io::Error::other)?;
        for (owner, path) in [
            ("admin", identity::admin_key_path(data)),
            ("gateway", identity::gateway_key_path(data)),
        ] {
            let mut secret = |bytes: &mut [u8]| {
                bytes.copy_from_slice(key(seed, owner, 0).as_bytes());
                Ok(())
            };
            identity::ensure_key(&path, &mut secret).map_err(io::Error::other)?;
        }
        Ok(process)
    }

    pub(super) fn data(&self) -> &Path {
        &self.data
    }

    /// Starts the program with these additional environment variables. Returns a non-blocking pipe with its
    /// output and errors.
    pub(super) fn start(
        &mut self,
        spec: &ProgramSpec,
        variables: &[(&str, String)],
    ) -> io::Result<PipeReader> {
        let (reader, writer) = io::pipe()?;
        rustix::fs::fcntl_setfl(&reader, OFlags::NONBLOCK)?;
        let executable = if spec.command[0].contains('/') {
            spec.directory.join(&spec.command[0])
        } else {
            PathBuf::from(&spec.command[0])
        };
        // `gridseal` is installed beside the simulator.
        let inherited = std::env::var_os("PATH").unwrap_or_default();
        let installed = std::env::current_exe()
            .ok()
            .and_then(|file| Some(file.parent()?.to_owned()));
        let path = std::env::join_paths(std::env::split_paths(&inherited).chain(installed));
        let program = Command::new(executable)
            .args(&spec.command[1..])
            .current_dir(&spec.directory)
            .env("PATH", path.unwrap_or(inherited))
            // These would belong to a real cluster.
            .env_remove("GRIDSEAL_KEY")
            .env_remove("GRIDSEAL_TOKEN")
            .env_remove("GRIDSEAL_MARKET")
            .env_remove("GRIDSEAL_MEMBER")
            .env_remove("GRIDSEAL_MEMBER_NODES")
            .env("GRIDSEAL_DATA", &self.data)
            .envs(variables.iter().cloned())
            .stdin(Stdio::null())
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .process_group(self.guard.id().cast_signed())
            .spawn()?;
        self.program = Some(program);
        Ok(reader)
    }

    /// The program's exit status, if it has ended.
    pub(super) fn exit_status(&mut self) -> io::Result<Option<ExitStatus>> {
        self.program.as_mut().map_or(Ok(None), Child::try_wait)
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The errors mean that there is nothing left to clean up. The group's id can't be reused before the
        // guard is reaped.
        let _ = kill_process_group(Pid::from_child(&self.guard), Signal::KILL);
        // The program may have left the group for one of its own, as `timeout` does. Once it is reaped, its
        // id may be another's.
        if let Some(program) = &mut self.program
            && matches!(program.try_wait(), Ok(None))
        {
            let _ = kill_process_group(Pid::from_child(program), Signal::KILL);
        }
        for child in self.program.iter_mut().chain([&mut self.guard]) {
            let _ = child.kill();
            let _ = child.wait();
        }
        let _ = std::fs::remove_dir_all(&self.data);
    }
}
