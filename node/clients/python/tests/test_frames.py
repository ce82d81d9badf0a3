import numpy as np
import pandas as pd
import polars as pl
import pyarrow as pa
import pytest
from pandas.testing import assert_frame_equal

import gridseal
from gridseal import Frame

ZONE = "Europe/Berlin"
PAIR = {
    "name": "pair",
    "time_zone": ZONE,
    "member": [{"name": "=A"}, {"name": "B"}],
    "tariff": [{"name": "t", "buy": "30 ct"}],
}
HOURS = pd.date_range("2026-06-01 10:00", periods=3, freq="h", tz=ZONE)
NET = pd.DataFrame({"=A": -1.0, "B": 2.0}, HOURS)
METERS = {"net": Frame(NET, unit="kW", step="1h")}


def wide(day, column):
    return day.pivot(index="time", columns="meter", values=column)


def in_kw(day):
    return day[["time", "meter"]].assign(load_kw=day["used_wh"] / 250, pv_kW=day["produced_wh"] / 250)


@pytest.mark.parametrize(
    "change",
    [
        in_kw,
        pl.from_pandas,
        pa.table,
        lambda day: pa.RecordBatch.from_pandas(day.set_index("time")),
        lambda day: pa.table(day.astype({"meter": "category"})).to_pandas(types_mapper=pd.ArrowDtype).set_index("time"),
        lambda day: pl.from_pandas(day).with_columns(place=pl.struct(x=1, y=2), pair=pl.concat_arr("time", "time")),
        lambda day: pl.from_pandas(in_kw(day)).lazy(),
        lambda day: [day[:100], in_kw(day[100:])],
        lambda day: wide(day, ["used_wh", "produced_wh"]).swaplevel(axis=1),
        lambda day: wide(day, ["used_wh", "produced_wh"]),
        lambda day: Frame(day.assign(time=day["time"].dt.tz_convert(None)), time_zone="UTC"),
        lambda day: Frame(day.assign(time=day["time"] + pd.Timedelta("15min")), stamp="end"),
        lambda day: {
            "used": Frame(wide(day, "used_wh") / 1000, unit="kWh"),
            "produced": Frame(wide(day, "produced_wh").iloc[::-1, :5] * 4, unit="W"),
        },
    ],
)
def test_shapes_and_units_give_the_same(config, day, change):
    assert_frame_equal(gridseal.study(config, change(day)).quarters, gridseal.study(config, day).quarters)


@pytest.mark.parametrize("day", ["2026-03-29", "2026-10-25"])
@pytest.mark.parametrize(("step", "unit", "factor"), [(4, "kW", 250), (2, "kW", 250), (2, "kWh", 500), (1, "W", 0.25)])
def test_naive_times_and_longer_intervals_keep_the_running_total(day, step, unit, factor):
    times = pd.date_range(day, periods=30, freq=f"{15 * step}min", tz=ZONE)
    values = np.random.default_rng(1).uniform(0, 9, 30)
    frame = pd.DataFrame({"=A": values, "B": 0}, times.tz_localize(None))
    with pytest.warns(gridseal.StudyWarning, match="taken as Europe/Berlin|spread evenly") as warned:
        quarters = gridseal.study(PAIR, {"used": Frame(frame, unit=unit)}).quarters
    assert len(warned) == 1 + (step > 1)
    assert quarters["time"].tolist()[::step] == times.tolist()
    assert np.abs(quarters["used_wh"].cumsum() - np.repeat(values * factor, step).cumsum()).max() <= 0.501


@pytest.mark.parametrize(
    ("meters", "words"),
    [
        ({"net": NET}, "needs a unit"),
        (Frame(NET, unit="kW"), "use, production, or use less production"),
        ({"load": NET}, "expected `used`"),
        (Frame(NET.add_suffix("_net_kwh"), unit="kW"), "contradicts"),
        (Frame(NET.rename_axis("start"), unit="kW", stamp="end"), "contradicts stamp"),
        (Frame(NET, unit="kW", step=60), "`step` is 60"),
        (Frame(NET.resample("5min").ffill(), unit="kW"), "the mean of power"),
        (Frame(NET.rename_axis("interval_end"), unit="kW"), "ends of intervals"),
        (Frame(NET.tz_localize(None), unit="kW", time_zone="Mars"), "unknown time zone"),
        (Frame(NET.set_axis(pd.date_range("2026-03-29", periods=3, freq="h")), unit="kW"), "row 2.*skip or repeat"),
        ({"used": Frame(NET.abs(), unit="kW"), "produced": Frame(NET[1:].abs(), unit="kW")}, "same times"),
        (METERS | {"used": METERS["net"]}, "twice"),
    ],
)
def test_an_unclear_frame_is_refused(meters, words):
    with pytest.raises(gridseal.StudyError, match=words):
        gridseal.study(PAIR, meters)


def test_prices_schedules_bids_and_forecasts_are_frames_too(battery, command, tmp_path):
    bids = pd.DataFrame({"time": HOURS[1], "member": ["=A", "B"], "side": ["offer", "bid"], "power_kw": 1, "price": 0})
    schedule = Frame(pd.Series([0.5, 0, -0.5], HOURS, name="B"), unit="kW", step="1h")
    prices = pl.DataFrame({"when": HOURS, "EUR/MWh": [100, 200, 400], "other": 1})
    config = PAIR | {
        "series": [{"name": "spot", "data": prices, "column": "EUR/MWh", "unit": "EUR/MWh"}],
        "tariff": [{"name": "t", "buy": {"series": "spot"}}],
        "variant": [
            {"name": "battery", "battery": [battery | {"members": ["B"], "efficiency": 1, "control": schedule}]},
            {"name": "bids", "market": {"kind": "uniform", "bids": Frame(bids, step="1h")}},
            {"name": "forecast", "market": {"kind": "uniform", "forecast": {"file": METERS["net"]}}},
        ],
    }
    for out, terms in ("one", config), ("two", gridseal.Study(config).config):
        assert gridseal.study(terms, METERS, out=tmp_path / out).variants["bill"].tolist() == [1.4, 1.25, 1.2, 0.7]
        command("verify", tmp_path / out).check_returncode()
    assert len(list((tmp_path / "one").glob("frame-*.csv"))) == 4
    assert (tmp_path / "one/report.html").read_bytes() == (tmp_path / "two/report.html").read_bytes()
    config["series"][0]["unit"] = "ct/kWh"
    with pytest.raises(gridseal.StudyError, match="contradicts"):
        gridseal.study(config, METERS)


def test_errors_in_a_table_name_the_frames_row():
    trades = pd.DataFrame({"seller": "=A", "buyer": ["B", "B", "C"], "energy_kwh": 1, "price": 0.1}, HOURS)
    with pytest.raises(gridseal.StudyError, match="how long is a row's interval"):
        gridseal.study(PAIR | {"trades": trades}, METERS)
    with pytest.raises(gridseal.StudyError, match=r'^the table `trades`: row 2: unknown member "C"'):
        gridseal.study(PAIR | {"trades": Frame(trades, step="1h")}, METERS)


def test_columns_that_would_change_the_bills_are_not_ignored():
    trade = pd.DataFrame({"seller": "=A", "buyer": "B", "energy_wh": 1000, "price": 0.1}, HOURS[:1])
    for trades, words in [
        (trade.assign(Fee=0.01), "is `Fee` the column `fee`"),
        (lambda _: trade.assign(grid_fee=0.01), "is `grid_fee` the column `fee`"),
        (trade.rename_axis("start").assign(end=HOURS[1:2]), 'step="60min"'),
    ]:
        with pytest.raises(gridseal.StudyError, match=words):
            gridseal.study(PAIR | {"trades": trades}, METERS)


def test_a_meter_of_no_member_gets_a_warning():
    with pytest.warns(gridseal.StudyWarning, match="no member: C"):
        gridseal.study(PAIR, {"net": Frame(NET.assign(C=1.0), unit="kW", step="1h")})


def test_a_changed_step_is_not_taken_as_gaps():
    times = HOURS.append(pd.date_range("2026-06-01 13:00", periods=8, freq="15min", tz=ZONE))
    frame = pd.DataFrame({"=A_used_kw": 1.0, "B_used_kw": 0.0}, times)
    with pytest.raises(gridseal.StudyError, match="from row 0, rows are 60 minutes apart and not 15"):
        gridseal.study(PAIR, frame)
    assert gridseal.study(PAIR, [Frame(frame[:3], step="1h"), frame[3:]]).quarters["used_wh"].sum() == 5000
    with pytest.warns(gridseal.StudyWarning, match="counted as 0"):
        assert gridseal.study(PAIR, Frame(frame, step="15min")).quarters["used_wh"].sum() == 2750


@pytest.mark.parametrize(("efficiency", "watts"), [(0.95, 4000), (0.8, 3333), (1, 3333)])
def test_a_schedule_in_real_numbers_is_adjusted_only_for_rounding(battery, efficiency, watts):
    state, plan = 0, []
    for wanted in np.random.default_rng(1).uniform(-1500, 1500, 1000).clip(-watts / 4, watts / 4):
        plan.append(np.clip(wanted, -state * efficiency, (3000 - state) / efficiency))
        state += plan[-1] * efficiency ** np.sign(plan[-1])
    times = pd.date_range(HOURS[0], periods=len(plan), freq="15min")
    battery |= {"members": ["B"], "efficiency": efficiency, "power": f"{watts} W"}

    def run(plan):
        control = Frame(pd.Series(plan, times, name="B"), unit="Wh")
        meters = pd.DataFrame({"=A_used_wh": 1, "B_used_wh": 1}, times)
        return gridseal.study(PAIR | {"battery": [battery | {"control": control}]}, meters).quarters[len(plan) :]

    with pytest.warns(gridseal.StudyWarning, match="schedules were adjusted"):
        quarters = run(plan)
    assert np.abs(quarters["charged_wh"] - quarters["discharged_wh"] - plan).mean() < 1
    with pytest.raises(gridseal.StudyError, match="can deliver only"):
        run([0.99 * energy if energy > 0 else energy for energy in plan])


def test_series_and_trades_may_have_arrow_types():
    table = pd.DataFrame({"time": HOURS, "seller": "=A", "buyer": "B", "power_kw": 1, "price": 0.2, "km": 3})
    table = pa.table(table.astype({"seller": "category"})).to_pandas(types_mapper=pd.ArrowDtype).set_index("time")
    config = PAIR | {
        "series": [{"name": "spot", "data": table["price"], "unit": "EUR/kWh"}],
        "tariff": [{"name": "t", "buy": {"series": "spot"}}],
        "trades": Frame(table, step="1h"),
    }
    results = gridseal.study(config, METERS)
    assert results.variants["bill"].tolist() == [1.2, 0.6]
    assert "the table `trades`: ignored `km`" in results.notes
    with pytest.raises(gridseal.StudyError, match="`epoch` contradicts the times"):
        gridseal.study(PAIR | {"trades": results.used_trades.assign(epoch=7)}, METERS)


@pytest.mark.parametrize(("step", "decimals"), [("1h", 3), ("30min", 6), ("15min", 6)])
def test_rounding_is_not_imbalance(step, decimals):
    times = pd.date_range(HOURS[0], periods=24, freq=step, name="time")
    used = pd.DataFrame(np.random.default_rng(1).random((24, 20)).round(decimals), times).add_prefix("B")
    made = pd.DataFrame({"A": used.sum(axis=1) + 0.123})
    trades = used.melt(var_name="buyer", value_name="energy_kwh", ignore_index=False).assign(seller="A", price=0.1)
    config = PAIR | {"member": [{"name": name} for name in ["A", *used]]}

    def run(trades, own_use=0.123):
        frames = {"used": used.assign(A=own_use), "produced": made}
        meters = {kind: Frame(frame, unit="kWh", step=step) for kind, frame in frames.items()}
        return gridseal.study(config | {"trades": trades}, meters)

    results = run(Frame(trades, step=step))
    assert results.variants["imbalance_wh"][1] == 0
    assert results.variants["trades_wh"][1] == (trades["energy_kwh"] * 1000 + 1e-6).round().sum()
    assert_frame_equal(run(results.used_trades).variants, results.variants)
    with pytest.warns(gridseal.StudyWarning, match="no meter backs.*for A"):
        run(Frame(trades, step=step), own_use=0.135)
