//! The mark of a total that is its meter's own flow. The meter's register readings measure the same energy.

use crate::base::canonical::string_enum;
use crate::base::units::Wh;
use crate::model::settlement::Settlement;

string_enum!(
    /// The direction that a marked total measures. Its sign can't tell that, because it may be 0 or a
    /// difference.
    Flow: "flow" {
        /// Energy that the meter drew.
        Drawn = "drawn",
        /// Energy that the meter fed in.
        FedIn = "fed_in",
        /// The difference between the two.
        Net = "net",
    }
);

impl Flow {
    /// Whether the flow includes the energy that is fed in, or else that which is drawn.
    pub fn includes(self, fed_in: bool) -> bool {
        self != if fed_in { Flow::Drawn } else { Flow::FedIn }
    }

    /// Whether a total of this flow can have this value.
    pub fn allows(self, drawn: Wh) -> bool {
        drawn == Wh::ZERO || self.includes(drawn < Wh::ZERO)
    }
}

/// Each marked total once for each of its directions, with whether that is feed-in.
pub(crate) fn marked<'a>(
    totals: &'a [Settlement],
    flows: &'a [Option<Flow>],
) -> impl Iterator<Item = (&'a Settlement, bool)> {
    totals.iter().zip(flows).flat_map(|(total, flow)| {
        let is_included = |fed_in: &bool| flow.is_some_and(|flow| flow.includes(*fed_in));
        [false, true]
            .into_iter()
            .filter(is_included)
            .map(move |fed_in| (total, fed_in))
    })
}
