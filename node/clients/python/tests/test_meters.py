import numpy as np
import pandas as pd
import pytest
from pandas.testing import assert_frame_equal

import gridseal


def test_the_frame_has_the_values_of_the_file(street, meters):
    wide = pd.read_csv(street.with_name("street.csv"))
    assert list(meters.columns) == ["time", "meter", "used_wh", "produced_wh"]
    assert len(meters) == 20 * len(wide)
    house = meters[meters["meter"] == "House_03"]
    assert [time.timestamp() for time in house["time"]] == wide["start"].tolist()
    assert house["used_wh"].tolist() == wide["House_03_load_Wh"].tolist()
    assert house["produced_wh"].tolist() == wide["House_03_pv_Wh"].tolist()
    assert str(house["time"].iloc[0]) == "2016-06-06 00:00:00+02:00"
    assert "20 meters" in meters.attrs["notes"][0]


def test_overlaps_count_once_zeros_are_rows_and_gaps_are_not(tmp_path):
    def write(name, *rows):
        lines = [f"{meter},2026-06-01 {time},{value}" for meter, time, value in rows]
        (tmp_path / name).write_text("\n".join(["meter,start,consumption", *lines]))

    def read():
        return gridseal.read_meters(tmp_path / "*.csv", layout={"unit": "Wh"}, time_zone="Europe/Vienna")

    write("1.csv", ("a", "10:00", 9), ("a", "10:15", 5), ("z", "10:00", 0), ("z", "10:15", 0))
    write("2.csv", ("a", "10:15", 5), ("a", "10:30", 0), ("a", "11:00", 2))
    with pytest.warns(gridseal.StudyWarning) as warned:
        frame = read()
    assert str(warned[0].message) == "a: 1 quarter-hour missing, 1 June 10:45–11:00"
    assert frame["used_wh"].tolist() == [9, 5, 0, 2, 0, 0]
    assert frame["time"].dt.strftime("%H:%M").tolist() == ["10:00", "10:15", "10:30", "11:00", "10:00", "10:15"]
    write("2.csv", ("a", "10:15", 50), ("a", "10:30", 0))
    with pytest.raises(gridseal.StudyError, match=r"1\.csv and 2\.csv differ"):
        read()


@pytest.mark.parametrize(
    ("options", "words"),
    [({}, "no file matches"), ({"time_zone": "Mars"}, "unknown time zone"), ({"layout": {"x": 1}}, "unknown field")],
)
def test_reading_is_refused(tmp_path, options, words):
    with pytest.raises(gridseal.StudyError, match=words):
        gridseal.read_meters([tmp_path / "none.csv"], **options)


@pytest.mark.parametrize(
    "change",
    [
        lambda day: day.sample(frac=1, random_state=1),
        lambda day: day.set_index(["meter", "time"]),
        lambda day: day.assign(used_wh=day["used_wh"] / 1000 * 1000, other="x"),
        lambda day: day.astype({"meter": "category", "used_wh": "uint16", "produced_wh": "Int32"}),
        lambda day: day.convert_dtypes(dtype_backend="pyarrow"),
        lambda day: day.assign(time=day["time"].dt.tz_convert("Asia/Kathmandu").dt.as_unit("ns")),
    ],
)
def test_other_forms_of_a_frame_give_the_same(config, day, change):
    assert_frame_equal(gridseal.study(config, change(day)).members, gridseal.study(config, day).members)


def cell(column, value):
    return lambda day: day.assign(**{column: day[column].mask(day.index == 5, value)})


@pytest.mark.parametrize(
    ("change", "words"),
    [
        (cell("used_wh", np.nan), "row 5: `used_wh` is nan; fill it in, as with `.fillna"),
        (cell("used_wh", np.inf), "row 5: `used_wh` is inf"),
        (cell("used_wh", 0.076), "row 5: `used_wh` is 0.076; expected whole watt-hours"),
        (cell("produced_wh", -3), "House_01 has -3 Wh at 9 June 2016 01:15"),
        (cell("used_wh", 2**32 + 1), "from 0 to 2 GWh"),
        (cell("time", pd.NaT), "row 5: `time` is NaT"),
        (cell("time", pd.Timestamp("1969-01-01", tz="UTC")), "from 1970"),
        (cell("time", pd.Timestamp("2106-01-01", tz="UTC")), "at most 30 years"),
        (cell("meter", None), "row 5: `meter`"),
        (lambda day: day.assign(time=day["time"].astype(str)), "convert it to timestamps"),
        (lambda day: day.assign(time=day["time"] + pd.Timedelta("5min")), "start of a quarter-hour"),
        (lambda day: day.assign(time=day["time"] + pd.Timedelta("1ns")), "start of a quarter-hour"),
        (lambda day: day.astype({"used_wh": str}), "expected numbers"),
        (lambda day: day.rename(columns={"produced_wh": "roof"}), "one column `produced_wh`"),
        (lambda day: pd.concat([day, day[5:6]]), "House_01 has two rows for 9 June 2016 01:15"),
        (lambda day: day[::8], "120 minutes apart"),
        (lambda day: day[:8:4].pipe(lambda hours: pd.concat([hours, day[96:]])), "more than a quarter-hour apart"),
        (lambda day: day[(day["time"].dt.minute % 30 == 0) | (day["time"].dt.hour < 3)], "30 minutes apart"),
        (lambda day: gridseal.Frame(day.drop(range(13, 96, 2)), step="15min"), "quarter-hour apart"),
        (lambda day: day[day["meter"] != "House_04"], "no rows for House_04's meter"),
        (lambda day: day[:0], "no rows"),
    ],
)
def test_a_doubtful_frame_is_refused(config, day, change, words):
    with pytest.raises(gridseal.StudyError, match=words):
        gridseal.study(config, change(day))


def test_accepted_gaps_count_as_zero_and_a_members_meters_add_up(config, day):
    config["member"].pop()
    config["member"][0]["meters"] = ["House_01", "House_20"]
    with pytest.raises(gridseal.StudyError, match="missing-values"):
        gridseal.study(config, day.drop([5, 6]))

    config["accept"] = ["missing-values"]
    with pytest.warns(gridseal.StudyWarning, match=r"House_01 \(House_01\): 2 quarter-hours missing, 9 June 01:15"):
        results = gridseal.study(config, day.drop([5, 6]))
    own = day.drop([5, 6]).query("meter in ['House_01', 'House_20']")
    assert results.members["used_wh"][0] == own["used_wh"].sum()


def test_a_guess_is_an_error_or_on_request_a_warning(tmp_path):
    file = tmp_path / "m.csv"
    file.write_text("start,Delivered (Wh)\n2026-06-01T10:00Z,90\n2026-06-01T10:15Z,50\n")
    with pytest.warns(gridseal.StudyWarning, match=r"is drawn, with 0\.140 kWh at stake"):
        gridseal.read_meters(file, guess=True)
    with pytest.raises(gridseal.StudyError, match=r'flow = "\?"'):
        gridseal.read_meters(file)
    assert gridseal.read_meters(file, layout={"flow": "fed-in"}, no_guess=True)["produced_wh"].sum() == 140
