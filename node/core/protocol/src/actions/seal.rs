//! The actions that seal and correct epochs.

use ledger::{Action, Epoch};

use crate::input::{Input, InputError, parse};

/// The action of `balancing.seal`.
pub fn seal(input: &Input) -> Result<Action, InputError> {
    let (asset, epoch) = input.params.asset_and_epoch()?;
    Ok(Action::Seal { asset, epoch })
}

/// The action of `balancing.correct`.
pub fn correct(input: &Input) -> Result<Action, InputError> {
    let (asset, epoch) = input.params.asset_and_epoch()?;
    Ok(Action::Correct { asset, epoch })
}

/// The action of `balancing.sealEpoch`.
pub fn whole_epoch(input: &Input) -> Result<Action, InputError> {
    let epoch = input.params.required("epoch", parse::epoch)?;
    let under = input.params.optional("under", parse::asset)?;
    Ok(Action::SealEpoch { epoch, under })
}

/// The maximum number of epochs that one request seals.
const MAX_EPOCHS: usize = 64;

/// The epochs of `balancing.sealEpochs`, cut to the number that one request may seal.
pub fn requested_epochs(input: &Input) -> Result<Vec<Epoch>, InputError> {
    let params = &input.params;
    let mut epochs = params.required("epochs", parse::list("a list of epochs", parse::epoch))?;
    if epochs.is_empty() || !epochs.is_sorted_by(|one, next| one < next) {
        return Err(params.invalid("epochs", "at least one epoch, each later than the one before"));
    }
    epochs.truncate(MAX_EPOCHS);
    Ok(epochs)
}
