//! The names of release 0.1.0, kept so that code written against it still compiles.

pub use crate::{IncrementalAllocation as Parts, InputError as Fault, allocate as deal};

#[doc(hidden)]
pub mod figures {
    pub use crate::flows::{AssetFlows as Figures, EnergyCo2 as Mix, Residual};
}

#[doc(hidden)]
impl Parts {
    pub fn meter(&mut self, asset: u32, made: crate::Flow, used: crate::Flow) {
        self.add_metered(asset, made, used);
    }

    pub fn is_settled(&self) -> bool {
        self.is_current()
    }

    pub fn settle(&mut self) {
        self.refresh();
    }
}
