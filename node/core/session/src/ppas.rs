//! Reads PPAs with their history.

use causes::Failure;
use gridseal_client::Client;
use protocol::request::contract::History;
use protocol::response::books::ppa::Ppa;

const PAGE: usize = 1000;

/// The PPAs that the client may read, oldest first: all, or those with an asset on either side.
pub async fn of(client: &Client, asset: Option<&str>) -> Result<Vec<Ppa>, Failure> {
    let mut all = Vec::new();
    loop {
        let mut request = History::new().limit(PAGE).offset(all.len());
        request.asset_id = asset.map(str::to_owned);
        let page = client.fetch(0, &request).await?;
        let is_last = page.len() < PAGE;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}
