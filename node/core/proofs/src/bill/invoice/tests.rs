use community::Day;
use phrases::{Says as _, phrase};
use serde_json::json;

use super::*;

const MARKUP: &str = "=1+1\",<script>alert(1)</script>\u{202e}";

fn invoice() -> Invoice {
    let energy = json!({"from_community": 30_000, "from_grid": 10_000, "to_community": 10_000, "to_grid": 0});
    let line = |item: &str, energy: i64, price: i64, vat_rate: i64, amount: i64| {
        json!({"item": item, "partner": "ben", "energy": energy, "price": price, "is_mean_price": item == "shared_bought",
            "vat_rate": vat_rate, "amount": amount})
    };
    let mut invoice = json!(Invoice::default());
    let fields = json!({
        "number": "2026-11-0001", "member": "ann", "month": "2026-11", "currency": "CHF", "energy": energy,
        "days": [{"date": "2026-11-09", "energy": energy}, {"date": "2026-11-10", "energy": Day::default().energy}],
        "lines": [
            line("shared_bought", 30_000, 123_360, 81_000, 370),
            line("agreement_sold", 10_000, 100_000, 0, -100),
            line("monthly_fee", 0, 3_000_000, 81_000, 20),
        ],
        "vat": [{"rate": 81_000, "base": 390, "amount": 32}],
        "corrections": [{"month": "2026-09", "from_community": -2000, "to_community": 0, "amount": -27, "vat": -2}],
        "rounding": -1, "total": 294, "amounts": {"energy": 245, "fees": 20, "vat": 29, "rounding": 0}, "saving": -5,
        "missing": [{"meter": "pump", "first_day": "2026-11-10", "last_day": "2026-11-10", "quarter_hours": 96}],
        "is_incomplete": true, "has_estimates": true,
    });
    for (name, value) in fields.as_object().expect("an object") {
        invoice[name] = value.clone();
    }
    serde_json::from_value(invoice).expect("an invoice")
}

#[test]
fn an_invoice_explains_each_amount_and_gap() {
    let text = text(&invoice()).split_whitespace().collect::<Vec<_>>().join(" ");
    for part in [
        phrase!("Invoice 2026-11-0001 Period: 9 to 10 November 2026"),
        phrase!(
            "from the community 30.000 on average 0.1234 per kWh 8.1 % 3.70 Electricity sold to ben 10.000 0.10 per kWh 0 % -1.00"
        ),
        phrase!("Membership fee for the period 3.00 per month 8.1 % 0.20 VAT of 8.1 % on 3.90 0.32"),
        phrase!(
            "September 2026, 2.000 kWh less bought, including -0.02 VAT -0.27 Rounding -0.01 Total 2.94 You pay 2.94 CHF."
        ),
        phrase!(
            "Community 30.000 10.000 Grid 10.000 0.000 Total 40.000 10.000 The community cost you 0.05 CHF more"
        ),
        phrase!("meter pump are missing and count as zero: 10 November 2026 (96 quarter-hours)"),
        phrase!("other members' meters are estimated"),
    ] {
        assert!(text.says(part), "{part} is not in: {text}");
    }
}

#[test]
fn the_bars_are_stacked_to_scale() {
    // The axis spans 50 kWh over 150 SVG units and starts at y = 30, which puts the zero line at y = 150.
    let svg = chart::svg(&invoice().days);
    for bar in [
        " 150V180\" stroke=\"#b45f06",
        " 60V150\" stroke=\"#1b7046",
        " 30V60\" stroke=\"#c3c9cf",
    ] {
        assert!(svg.contains(bar), "{bar} is not in: {svg}");
    }
    assert_eq!(chart::svg(&[Day::default()]), "");
}

#[test]
fn markup_in_names_is_escaped() {
    let (mut invoice, name) = (invoice(), || MARKUP.to_owned());
    (invoice.member, invoice.currency) = (name(), name());
    (invoice.missing[0].meter, invoice.days[0].date) = (name(), name());
    let letterhead = Letterhead {
        issuer: vec![name()],
        recipient: vec![name()],
        iban: name(),
        date: name(),
        payment: vec![name()],
        vat_notes: vec![name()],
        partners: [("ben".to_owned(), name())].into(),
        accepted: Default::default(),
    };
    for letterhead in [&letterhead, &Letterhead::default()] {
        let page = page(&invoice, MARKUP, letterhead, Some(&[name()]));
        assert!(page.contains("&lt;script") && !page.contains("<script") && !page.contains('\u{202e}'));
    }
    let lines = lines_csv(&[(invoice.clone(), letterhead.clone())], false);
    assert!(lines.contains(",\"'=1+1") && !lines.contains(",\"=1+1"));
    let gross = lines.lines().filter_map(|row| row.rsplit(',').next());
    assert_eq!(
        gross.collect::<Vec<_>>(),
        ["gross", "3.70", "-1.00", "0.20", "0.32", "-0.27", "-0.01"]
    );
    let table =
        csv(&[(invoice, letterhead)], false).replace(r#""'=1+1"",<script>alert(1)</script>\u202e""#, "NAME");
    let rows = [
        "collect,\"2026-11-0001\",NAME,NAME,NAME,2026-11,NAME,2.45,0.20,0.29,0.00,2.94",
        "community,,,,,2026-11,NAME,-2.45,-0.20,-0.29,0.00,-2.94",
    ];
    assert_eq!(table.lines().skip(1).collect::<Vec<_>>(), rows);
}
