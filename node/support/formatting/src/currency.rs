//! The currencies of ISO 4217 and their decimals, including recently withdrawn ones, which old data uses.

/// Codes by their number of decimals. Those without a minor unit, such as gold's, are left out.
const CODES: [(u32, &str); 4] = [
    (
        2,
        "AED AFN ALL AMD ANG AOA ARS AUD AWG AZN BAM BBD BDT BGN BMD BND BOB BOV BRL BSD BTN BWP BYN BZD CAD CDF CHE CHF CHW CNY \
         COP COU CRC CUC CUP CVE CZK DKK DOP DZD EGP ERN ETB EUR FJD FKP GBP GEL GHS GIP GMD GTQ GYD HKD HNL HRK HTG HUF IDR ILS \
         INR IRR JMD KES KGS KHR KPW KYD KZT LAK LBP LKR LRD LSL MAD MDL MGA MKD MMK MNT MOP MRU MUR MVR MWK MXN MXV MYR MZN NAD \
         NGN NIO NOK NPR NZD PAB PEN PGK PHP PKR PLN QAR RON RSD RUB SAR SBD SCR SDG SEK SGD SHP SLE SLL SOS SRD SSP STN SVC SYP \
         SZL THB TJS TMT TOP TRY TTD TWD TZS UAH USD USN UYU UZS VED VES WST XAD XCD XCG YER ZAR ZMW ZWG ZWL",
    ),
    (
        0,
        "BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF",
    ),
    (3, "BHD IQD JOD KWD LYD OMR TND"),
    (4, "CLF UYW"),
];

fn find(text: &str) -> Option<(&'static str, u32)> {
    let text = text.trim();
    if text.len() != 3 {
        return None;
    }
    CODES.iter().find_map(|(decimals, codes)| {
        let code = codes.split(' ').find(|code| code.eq_ignore_ascii_case(text))?;
        Some((code, *decimals))
    })
}

/// Returns the ISO 4217 code that `text` is, ignoring case and surrounding spaces. Some codes are also words,
/// such as `ALL` and `TOP`.
pub fn code(text: &str) -> Option<&'static str> {
    find(text).map(|(code, _)| code)
}

/// Returns the decimals of amounts in `currency`, from 0 to 4. A name that is not a code, such as `€`, has 2.
pub fn decimals(currency: &str) -> u32 {
    find(currency).map_or(2, |(_, decimals)| decimals)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_have_their_own_decimals() {
        assert_eq!(["SEK", "jpy", " KWD", "CLF", "€"].map(decimals), [2, 0, 3, 4, 2]);
        assert_eq!(
            ["inr", "kWh", "D A", ""].map(code),
            [Some("INR"), None, None, None]
        );
    }
}
