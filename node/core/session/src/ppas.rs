//! Reads PPAs with their history.

use protocol::request::contract::History;
use protocol::response::books::ppa::Ppa;

use crate::{Error, Session};

const PAGE: usize = 1000;

/// The PPAs that the client may read, oldest first: all, or those with an asset on either side.
pub async fn of(session: &Session, asset: Option<&str>) -> Result<Vec<Ppa>, Error> {
    let mut all = Vec::new();
    loop {
        let mut request = History::new().limit(PAGE).offset(all.len());
        request.asset_id = asset.map(str::to_owned);
        let page = session.fetch(0, &request).await?;
        let is_last = page.len() < PAGE;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}
