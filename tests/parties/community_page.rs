//! A community on a jointly founded cluster, from the import to the treasurer's and the members' pages.

use ledger::Role;

use crate::api::browser::walk;
use crate::common::binary;
use crate::common::parties::Parties;

#[test]
#[ignore = "slow: run by `.ci/release sim`"]
fn the_treasurer_sees_what_is_missing_and_each_tenant_its_own_days() {
    let parties = Parties::start("");
    let coop = &parties.all[0];
    parties.grant(&coop.key("treasurer.key"), Role::Operator, "lane/");
    parties.grant(&coop.key("metering.key"), Role::Metering, "lane/");
    let (url, folder) = (format!("http://{}", coop.api), coop.dir.display().to_string());
    walk(
        "browser_community.py",
        &[&url, &binary().to_string_lossy(), &folder],
    );
}
