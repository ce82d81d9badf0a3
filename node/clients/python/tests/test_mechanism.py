import pickle
import random
from collections import namedtuple
from dataclasses import dataclass, make_dataclass
from functools import partial

import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from pandas.testing import assert_frame_equal

import gridseal

TIMES = pd.date_range("2026-10-25 00:30Z", periods=4, freq="15min")  # the clocks go back
METERS = {"net": gridseal.Frame(pd.DataFrame({"A": -1000, "B": 600}, TIMES), unit="Wh")}
PAIR = {
    "name": "pair",
    "time_zone": "Europe/Berlin",
    "member": [{"name": "A"}, {"name": "B"}],
    "tariff": [{"name": "t", "buy": "30 ct"}],
}
ROW = {"buyer": "B", "price": 0.1, "seller": "A", "energy_wh": np.int64(500)}
DEAL = pd.DataFrame([ROW])


def bills(mechanism):
    return gridseal.study(PAIR | {"trades": mechanism}, METERS).members["bill"].tolist()[2:]


def first_come(quarter):
    for seller, left in quarter.surpluses.items():
        for buyer, need in quarter.needs.items():
            energy = min(left, need)
            left -= energy
            quarter.needs[buyer] -= energy
            yield seller, buyer, energy, 0.15


def test_the_usual_fee_without_its_vat_changes_no_bill(config: dict, day: pd.DataFrame) -> None:
    def with_fee(quarter: gridseal.Quarter) -> list[tuple]:
        return [(*trade, quarter.fee[trade[1]] / (1 + quarter.vat[trade[1]])) for trade in first_come(quarter)]

    config["tariff"][0]["vat"] = "25 %"
    usual, own = (gridseal.study(config | {"trades": trades}, day).members["bill"].tolist() for trades in (first_come, with_fee))
    assert own == pytest.approx(usual, abs=1e-3)


@pytest.mark.filterwarnings("ignore:.*may not be optimal")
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


@pytest.mark.parametrize(
    "mechanism",
    [
        lambda _: [ROW],
        lambda _: [gridseal.Trade(**ROW)],
        lambda _: [["A", "B", 500, 0.1]],
        lambda _: DEAL[["seller", "buyer", "energy_wh", "price"]].to_numpy(),
        lambda _: [make_dataclass("Deal", ROW, slots=True)(**ROW)],
        lambda _: DEAL.itertuples(),
        lambda _: DEAL.itertuples(index=False),
        lambda _: DEAL.to_records(index=False),
        lambda _: (row for _, row in DEAL.iterrows()),
        lambda _: DEAL.assign(fee=np.nan).set_index(["seller", "buyer"]),
        lambda _: DEAL.drop(columns="energy_wh").assign(energy_kwh=0.4996),
        lambda _: gridseal.Frame(DEAL.drop(columns="energy_wh").assign(power=2), unit="kW"),
        lambda _: [pd.DataFrame(), pl.DataFrame([ROW])],
        lambda _: pa.table(DEAL),
        lambda now: DEAL.assign(epoch=now.epoch, time=now.time, variant=now.variant),
        lambda now: [ROW | {"start": now.time.tz_localize(None), "end": now.time + pd.Timedelta("15min")}],
    ],
)
def test_every_form_of_trades_gives_the_same(mechanism):
    assert bills(mechanism) == [-0.2, 0.32]


@pytest.mark.parametrize(
    ("trades", "words"),
    [
        (DEAL.assign(tax=1), "`tax` is ignored"),
        ([namedtuple("Deal", "seller buyer energy_wh price km")("A", "B", 500, 0.1, 1)], "`km` is ignored"),
        ([namedtuple("Deal", "seller buyer amount price")("A", "B", 500, 0.1)], "`amount` is taken as `energy_wh`"),
    ],
)
def test_an_unknown_field_is_named_once(trades, words):
    with pytest.warns(gridseal.StudyWarning, match=words) as warned:
        assert bills(lambda _: trades) == [-0.2, 0.32]
    assert len(warned) == 1


def test_unbacked_trades_get_a_warning():
    with pytest.warns(gridseal.StudyWarning, match="no meter backs.* 400 Wh .*for B at 25 October 2026 02:30"):
        bills(lambda _: [("A", "B", 700, 0.1)])


def sell(_quarter, k=1):
    return [("A", "B", k, 0.1)]


@dataclass
class Seller:
    k: int
    same: int = 0

    def __call__(self, quarter):
        return sell(quarter, self.k)


@pytest.mark.parametrize(
    ("make", "name"),
    [
        (lambda k: partial(sell, k=k), "sell"),
        (lambda k: lambda quarter: sell(quarter, k), "<lambda>"),
        (lambda n: lambda quarter, k=n: sell(quarter, k), "<lambda>"),
        (Seller, "Seller"),
    ],
)
def test_swept_functions_are_labelled_by_their_arguments(make, name):
    config = PAIR | {"trades": make(3), "sweep": {"trades": [make(k) for k in np.arange(2, 4)]}}
    variants = gridseal.study(gridseal.Study(config).config, METERS).variants[1:]
    assert variants.set_index("trades")["trades_wh"].to_dict() == {f"{name}(k=2)": 8, f"{name}(k=3)": 12}


def test_a_repeated_function_runs_and_is_saved_each_time(tmp_path):
    amounts = iter(range(100))
    config = PAIR | {"sweep": {"trades": [lambda quarter: sell(quarter, next(amounts))] * 3}}
    saved = gridseal.Study(config, METERS).save(tmp_path)
    assert gridseal.study(saved).variants["trades_wh"].tolist()[1:] == [6, 22, 38]
    with pytest.warns(gridseal.StudyWarning, match="trades are copied"):
        gridseal.study(PAIR | {"trades": sell, "sweep": {"tariff.buy": ["30 ct"] * 2}}, METERS)


def test_saved_trades_know_their_inputs(tmp_path):
    config = gridseal.Study(gridseal.Study(PAIR | {"trades": sell}, METERS).save(tmp_path)).config
    unseen = {"name": "other", "sharing": {"key": "dynamic", "price": "9 ct"}}
    trades = gridseal.study(config | unseen, folder=tmp_path).used_trades
    # Saved studies contain this, so it must stay the same.
    assert set(trades["made_for"]) == {"xb630b87550ce"}
    for change, meters in [
        ({"member": [{"name": "A", "scale_production": "50 %"}, {"name": "B"}]}, None),
        ({"tariff": [{"name": "t", "buy": "31 ct"}]}, None),
        ({"ppa": [{"seller": "A", "buyer": "B", "price": "9 ct", "at_most": "1 Wh"}]}, None),
        ({"trades": trades}, {"net": gridseal.Frame(METERS["net"].data[1:], unit="Wh")}),
    ]:
        with pytest.raises(gridseal.StudyError, match="stale-trades"):
            gridseal.study(config | change, meters, folder=tmp_path)
        with pytest.warns(gridseal.StudyWarning, match="made for other inputs"):
            gridseal.study(config | change | {"accept": ["stale-trades"]}, meters, folder=tmp_path)
    trades.drop(columns=["made_for", "time"]).to_parquet(tmp_path / "used_trades.parquet")
    assert "don't record their inputs" in " ".join(gridseal.study(config, folder=tmp_path).notes)


@pytest.mark.filterwarnings("ignore:.*no meter backs")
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
        (lambda: DEAL.assign(epoch=7), "`epoch` is 7.*own quarter-hour"),
        (lambda: DEAL.set_axis(TIMES[:1]).itertuples(), "own quarter-hour"),
        (lambda: [ROW | {"time": pd.NaT}], "own quarter-hour"),
        (lambda: gridseal.Frame(DEAL, step="1h"), "own quarter-hour"),
        (lambda: gridseal.Frame(DEAL, unit="kWh"), "needs one unit"),
        (lambda: [ROW | {"variant": "other"}], "`variant` is 'other'"),
        (lambda: [ROW | {"grid_fee": 0.1}], "is `grid_fee` the column `fee`"),
        (lambda: [namedtuple("Deal", "buyer source energy_wh price")("B", "A", 1, 1)], "one field `seller`"),
    ],
)
def test_a_bad_trade_or_an_exception_names_the_quarter_hour(config, day, tmp_path, answer, words):
    study = gridseal.Study(config | {"trades": lambda quarter: answer() if quarter.time.hour == 13 else []}, day)
    with pytest.raises(gridseal.StudyError, match=f'"as agreed" at 9 June 2016 13:00.*{words}') as raised:
        study.save(tmp_path / "saved")
    assert isinstance(raised.value.__cause__, ZeroDivisionError) == (words == "ZeroDivisionError")
    assert list(tmp_path.iterdir()) == []
