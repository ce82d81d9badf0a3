//! Damaged files of every kind: they are refused or read in part, and never crash.

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use crate::support::guessing;

const SEEDS: &[&str] = &[
    "Hour,2026-06-15 (kWh),PV 16.06.2026 (kWh),Total\n1 a.m.,0.1,0.2,0.3\n2 a.m.,0.2,0.1,0.3\n3 p. m.,0,1,1\n",
    "Solar (W),Solar+ (W),gen\n2026-03-10 10:00,1,1,2\n2026-03-10 10:07,5,5,10\n2026-03-10 24:00,unavailable,2,4\n",
    "Messzeitpunkt;Verbrauch (kWh);Qualität;\n07.09.2026 08:15;0,120000;G;\n07.09.2026 08:30;0,095;G;\n",
    "time,Import T1 kWh\n2026-03-10 10:00,8350.274\n2026-03-10 10:15,8350.9\n2026-03-10 10:30,0.1\n",
    "POD;Giorno;00:00-00:15;00:15-00:30\nIT001E00000000;01/06/2026;0,1;0,2\n",
    "CUPS;Fecha;Hora;Consumo_kWh\nES0000000000000005XX0F;2026/10/25;25:00;0,150\nES0000000000000005XX0F;2026/10/26;1:00;0,1\n",
    ";Anna;;Ben;\nZeitraum;Bezug;Bezug HT;Bezug;1.8.0\n;kWh;kW;kWh;kWh\nMo 01.06.2026 00:00 - 01.06.2026 01:00;0,4 kWh;1;2;3\nSumme;1;2;3;4\n",
    "Datum;Zeit;EAN;Type;OBIS;Wert;Einheit\n1 Jun 2026;00:00;A;Strom;1.8.1;9,5;kWh\n;00:15;;Strom;1.8.0;0;kWh\n;00:30;B;Gas;;9,9;m³\n",
    "100,NEM12,202610050930,M,R\n200,N,E1,E1,E1,N1,M,KWH,30,\n300,20261004,0.1,0.2\n400,1,44,A,,\n900\n",
    "UNA:+,? 'UNH+1'LOC+172+DE1'PIA+5+1-1?:1.29.0:SRW'QTY+220:0,1'DTM+163:202610250000?+00:303'DTM+164:202610250015?+00:303'",
    "<feed><entry><link rel=\"self\" href=\"/M/1/IntervalBlock/1\"/><IntervalReading><timePeriod><duration>900</duration>\
     <start>1792000800</start></timePeriod><value>4</value></IntervalReading></entry>\
     <entry><link rel=\"self\" href=\"/R/1\"/><ReadingType><uom>72</uom></ReadingType></entry></feed>",
];

#[test]
fn damaged_files_never_crash() {
    let mut chance = StdRng::seed_from_u64(1);
    let junk: &[&str] = &[
        "9",
        "-",
        "999999999999999999999999",
        ";",
        "\n",
        "\"",
        "\0",
        "24:00",
        "<",
        ">",
        "'",
        "e99",
        "\u{feff}",
        "ß",
        ":",
    ];
    for round in 0..test_size::quick_or_full(400, 4_000) {
        let mut bytes = SEEDS[round % SEEDS.len()].as_bytes().to_vec();
        for _ in 0..chance.random_range(1..6) {
            let at = chance.random_range(0..bytes.len());
            let until = (at + chance.random_range(0..12)).min(bytes.len());
            let piece = match chance.random_range(0..3) {
                0 => junk[chance.random_range(0..junk.len())].as_bytes().to_vec(),
                1 => bytes[at..until].repeat(2),
                _ => Vec::new(),
            };
            bytes.splice(at..until, piece);
            if bytes.is_empty() {
                break;
            }
        }
        let mut values = 0;
        let layouts = [
            "",
            "",
            "hold = true\ntime_zone = 'UTC'\nheading_offset = 1",
            "time_format = '%Y-%m-%d %H:%M'",
        ];
        let layout = guessing(layouts[round % layouts.len()]);
        // A draft reads the file several times, so only some rounds get one.
        let reopen = || {
            (round % 13 == 0)
                .then_some(&bytes[..])
                .ok_or(std::io::ErrorKind::NotSeekable.into())
        };
        let result = layout.read_or_draft("x.csv", &bytes[..], reopen, &mut |_| values += 1);
        if let Ok(summary) = result {
            assert_eq!(summary.values, values, "{}", String::from_utf8_lossy(&bytes));
        }
    }
}
