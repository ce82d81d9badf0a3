//! `gridseal completions`: prints a script with which a shell completes commands, options and actions.

use causes::Failure;
use clap::builder::PossibleValuesParser;
use clap::{Args, CommandFactory as _};
use clap_complete::Shell;
use protocol::request;
use terminal::output;

use super::Cli;

/// Print a script with which your shell completes commands, options and the actions of `call`.
#[derive(Debug, Args)]
#[command(after_help = "\
Put one of these lines into your shell's start-up file:

  source <(gridseal completions bash)     ~/.bashrc
  source <(gridseal completions zsh)      ~/.zshrc, after compinit
  gridseal completions fish | source      ~/.config/fish/config.fish")]
pub(super) struct Completions {
    /// The shell.
    #[arg(value_enum)]
    shell: Shell,
}

impl Completions {
    pub(super) fn run(self) -> Result<(), Failure> {
        // Only the script lists the actions. `call` itself takes any, because a newer node may have more.
        let actions = PossibleValuesParser::new(request::ALL.iter().map(|spec| spec.name));
        let with_actions = |argument: clap::Arg| {
            if argument.get_id() == "action" {
                argument.value_parser(actions.clone())
            } else {
                argument
            }
        };
        let mut command = Cli::command().mut_subcommand("call", |call| call.mut_args(with_actions));
        let mut script = Vec::new();
        clap_complete::generate(self.shell, &mut command, "gridseal", &mut script);
        output::print_text(String::from_utf8_lossy(&script).into_owned())
            .map_err(|error| Failure::broken(format!("standard output: {error}")))
    }
}
