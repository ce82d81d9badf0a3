//! The option that bounds what commands read of proofs and other parties' files.

use books::InputLimit;
use clap::Args;

// This struct has no doc comment, because clap would put it at the top of the command's help.
#[derive(Clone, Copy, Debug, Args)]
pub(in crate::cli) struct LimitOption {
    /// Refuse input that is larger than this when unpacked. The limits on JSON values and on line lengths
    /// grow with it, and so does memory use.
    #[arg(long, value_name = "MB", default_value_t = InputLimit::DEFAULT.max_input_mb)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=1_000_000))]
    max_input_mb: u64,
}

impl LimitOption {
    pub(in crate::cli) fn get(self) -> InputLimit {
        InputLimit {
            max_input_mb: self.max_input_mb,
        }
    }
}
