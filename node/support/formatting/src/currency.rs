//! The currencies of ISO 4217 and their decimals, including recently withdrawn ones, which old data uses,
//! and the symbols and words for money.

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

/// Currencies that are written `$`.
const DOLLARS: [&str; 8] = ["USD", "AUD", "CAD", "NZD", "SGD", "HKD", "TWD", "MXN"];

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

/// Returns the currency that a symbol or a word stands for. Any dollar is `$`.
pub fn of_word(word: &str) -> Option<&'static str> {
    Some(match word.trim().to_lowercase().as_str() {
        "€" | "eur" | "euro" | "euros" => "EUR",
        "chf" | "rp" | "fr" | "fr." | "sfr" | "franken" => "CHF",
        "£" | "gbp" | "p" | "pound" | "pounds" => "GBP",
        "usd" | "us$" => "USD",
        "$" | "dollar" | "dollars" => "$",
        _ => return None,
    })
}

/// Returns the currency of a symbol, a word or a code.
pub fn named(unit: &str) -> Option<&'static str> {
    of_word(unit).or_else(|| code(unit))
}

/// Whether a currency that was [`named`] is the one that a file declares as its `own`.
pub fn is_same(named: &str, own: &str) -> bool {
    let own = of_word(own).map_or_else(|| own.trim().to_uppercase(), str::to_owned);
    let is_dollar = |code: &str| code.contains('$') || DOLLARS.contains(&code);
    named == own || (named == "$" && is_dollar(&own)) || (own == "$" && is_dollar(named))
}

/// Whether a unit in lower case is a hundredth of a currency.
pub fn is_cent(unit: &str) -> bool {
    matches!(unit, "ct" | "c" | "cent" | "cents" | "p" | "rp")
}

/// Whether a unit in lower case is the whole unit of a currency that has a symbol, and is worth about a euro.
pub fn is_major(unit: &str) -> bool {
    matches!(unit, "€" | "eur" | "euro" | "chf" | "£" | "gbp" | "$" | "usd")
}

/// Returns the power of ten that converts a unit of money, in lower case, to millionths of its currency.
pub(crate) fn millionths_exponent(unit: &str) -> Option<usize> {
    if is_cent(unit) {
        return Some(4);
    }
    named(unit).map(|_| 6)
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
