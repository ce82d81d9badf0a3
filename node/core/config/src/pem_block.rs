//! The text form of keys and certificates.

/// Encodes DER as a PEM block with Unix line endings.
pub fn to_pem(label: &str, der: &[u8]) -> String {
    let config = pem::EncodeConfig::new().set_line_ending(pem::LineEnding::LF);
    pem::encode_config(&pem::Pem::new(label, der), config)
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_pem_block_has_lines_of_64_characters_and_ends_with_a_line_feed() {
        let line = "A".repeat(64);
        assert_eq!(
            super::to_pem("CERTIFICATE", &[0; 49]),
            format!("-----BEGIN CERTIFICATE-----\n{line}\nAA==\n-----END CERTIFICATE-----\n")
        );
    }
}
