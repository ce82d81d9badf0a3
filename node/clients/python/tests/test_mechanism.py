import pickle
import random

import numpy as np
import pandas as pd
import polars as pl
import pytest
from pandas.testing import assert_frame_equal

import gridseal


def first_come(quarter):
    for seller, left in quarter.surpluses.items():
        for buyer, need in quarter.needs.items():
            energy = min(left, need)
            left -= energy
            quarter.needs[buyer] -= energy
            yield seller, buyer, energy, 0.15


def test_a_mechanism_sees_what_the_auction_sees(config, battery, day):
    config["member"][2]["participation"] = "40 %"
    config["member"][7]["until"] = "2016-01-01"
    config |= {"battery": [battery | {"control": "community"}], "sweep": {"battery.capacity": ["1 kWh", "9 kWh"]}}
    auction = gridseal.study(config | {"market": {"kind": "uniform"}}, day)
    study = gridseal.Study(gridseal.Study(config | {"trades": first_come}).config, day)
    own = pickle.loads(pickle.dumps(study)).run()
    assert own.quarters["trades_wh"].equals(auction.quarters["auction_wh"])
    assert own.variants["imbalance_wh"].tolist()[1:] == [0, 0]
    assert_frame_equal(gridseal.study(config | {"trades": own.used_trades}, day).members, own.members)


def test_every_form_of_trades_gives_the_same(config, day):
    row = {"seller": "House_02", "buyer": "House_09", "energy_wh": np.int64(5), "price": 0.1}
    forms = [[row], [gridseal.Trade(**row)], [[*row.values()]], pd.DataFrame([row]), pl.DataFrame([row])]
    config["sweep"] = {"trades": [lambda _, form=form: form for form in forms]}
    variants = gridseal.study(config, day).variants[1:]
    assert (variants["trades_wh"].tolist(), variants["bill"].nunique()) == ([96 * 5] * 5, 1)


def test_a_saved_study_runs_anywhere_without_the_function(config, day, command, tmp_path):
    prices = []

    def erratic(quarter):
        assert (quarter.buy["House_01"], quarter.sell["House_01"], quarter.fee["House_01"]) == (0.33, 0.07, 0.07)
        prices.append(random.randrange(100) / 100)
        return [("House_01", "House_02", 10, prices[-1], 0.01)]

    config["series"] = [{"name": "spot", "data": pd.Series(80.5, day["time"][:96]), "unit": "EUR/MWh"}]
    config["tariff"][1]["buy"] = {"series": "spot"}
    gridseal.Study(config | {"trades": erratic}, day).save(tmp_path / "saved")
    moved = (tmp_path / "saved").rename(tmp_path / "moved")
    command("study", moved / "community.toml", "--out", moved / "again").check_returncode()
    assert pd.read_csv(moved / "again/used_trades.csv")["price"].tolist() == prices
    assert (moved / "again/manifest.json").read_text() == (moved / "results/manifest.json").read_text()
    assert "All 4 input files are unchanged" in command("verify", moved / "results").stdout


def test_a_mechanism_without_trades_is_saved_with_a_warning(config, day, tmp_path):
    with pytest.warns(gridseal.StudyWarning, match="no trades"):
        gridseal.Study(config | {"trades": lambda _: []}, day).save(tmp_path)


@pytest.mark.parametrize(
    ("answer", "words"),
    [
        (lambda: 1 / 0, "ZeroDivisionError"),
        (lambda: None, "returned None"),
        (lambda: ("House_01", "House_02", 1, 0.1), "expected .seller, buyer"),
        (lambda: [("House_01", "Hut", 1, 0.1)], 'unknown member "Hut"'),
        (lambda: [("House_01", "House_02", 0.3, 0.1)], "whole watt-hours"),
        (lambda: [("House_01", "House_02", 1, np.nan)], "expected a price"),
    ],
)
def test_a_bad_trade_or_an_exception_names_the_quarter_hour(config, day, tmp_path, answer, words):
    study = gridseal.Study(config | {"trades": lambda quarter: answer() if quarter.time.hour == 13 else []}, day)
    with pytest.raises(gridseal.StudyError, match=f'"as agreed" at 9 June 2016 13:00.*{words}') as raised:
        study.save(tmp_path / "saved")
    assert isinstance(raised.value.__cause__, ZeroDivisionError) == (words == "ZeroDivisionError")
    assert list(tmp_path.iterdir()) == []
