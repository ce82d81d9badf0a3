//! The `envelope` service: actions that the client has signed.

request! {
    /// Submits an action that its client signed: the envelope's canonical bytes (application/octet-stream),
    /// or JSON with them in base64url. Returns that action's response.
    Submit = "envelope.submit" [Write, Bytes] -> serde_json::Value;
    optional {
        envelope: String = ("envelope", ENVELOPE, "the canonical bytes"),
        batch: bool = ("batch", FLAG, "respond as to a batch even if there is only one settlement"),
        brief: bool = ("brief", FLAG, "for a whole epoch: return only each seal's name and digest"),
    }
}
