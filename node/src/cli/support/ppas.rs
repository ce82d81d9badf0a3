//! Reads PPAs with their history.

use protocol::request::contract::History;
use protocol::response::books::ppa::Ppa;

use crate::cli::Failure;
use server::client::{ApiRequest, Client};

const PAGE: usize = 1000;

/// The PPAs that the client may read, oldest first: all, or those with an asset on either side.
pub(in crate::cli) async fn of(client: &Client, asset: Option<&str>) -> Result<Vec<Ppa>, Failure> {
    let mut all = Vec::new();
    loop {
        let mut request = History::new().limit(PAGE).offset(all.len());
        request.asset_id = asset.map(str::to_owned);
        let page = read(client, &request).await?;
        let is_last = page.len() < PAGE;
        all.extend(page);
        if is_last {
            return Ok(all);
        }
    }
}

/// One response to `contract.history`.
pub(in crate::cli) async fn read(client: &Client, request: &History) -> Result<Vec<Ppa>, Failure> {
    let request = ApiRequest::of(request);
    let response = client.call(0, &request).await?;
    if response.code() == "unknown_action" {
        return Err(Failure::Refused(
            "this node runs an older build, which has no versions of PPAs; upgrade it, or name another with --node".to_owned(),
        ));
    }
    Ok(response.parse(&request.action)?)
}
