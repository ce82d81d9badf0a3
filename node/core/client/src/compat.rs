//! Method names of release 0.1.0 that have since changed. New code doesn't use them.

use protocol::stream::{StreamRequest, StreamResponse};

use crate::stream::StreamClient;
use crate::{ApiRequest, ApiResponse, Client, Error};

impl Client {
    #[doc(hidden)]
    pub fn telling(self, progress: impl Fn(&str) + Send + Sync + 'static) -> Self {
        self.with_progress(progress)
    }

    #[doc(hidden)]
    pub async fn ask(&self, node: usize, request: &ApiRequest) -> Result<Result<ApiResponse, String>, Error> {
        self.request(node, request).await
    }

    #[doc(hidden)]
    pub async fn ask_all(&self, request: &ApiRequest) -> Result<Vec<Result<ApiResponse, String>>, Error> {
        self.request_all(request).await
    }
}

impl StreamClient {
    #[doc(hidden)]
    pub async fn ask(&self, request: StreamRequest) -> std::io::Result<StreamResponse> {
        self.request(request).await
    }
}
