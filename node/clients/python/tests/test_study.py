import os
import pickle
import signal
import threading

import numpy as np
import pandas as pd
import pytest
import tomli_w
from dask.distributed import Client, LocalCluster
from pandas.testing import assert_frame_equal

import gridseal

TABLES = ["variants", "members", "quarters", "flows"]


def assert_same(one, other):
    for name in TABLES:
        assert_frame_equal(getattr(one, name), getattr(other, name), check_exact=True)


def test_tables_notes_and_files_are_those_of_the_command(street, command, config, battery, tmp_path):
    config |= {"results": {"member_quarters": True}, "files": [{"path": "m.csv"}]}
    config["variant"] = [{"name": "=auction", "market": {"kind": "pay-as-bid"}, "battery": [battery]}]
    lines = street.with_name("street.csv").read_text().splitlines()
    (tmp_path / "m.csv").write_text("\n".join(lines[:200]))
    (file := tmp_path / "c.toml").write_text(tomli_w.dumps(config))
    done = command("study", file, "--out", tmp_path / "command")
    done.check_returncode()

    results = gridseal.study(file, out=tmp_path / "python")
    for name in [*TABLES, "member_quarters"]:
        expected = pd.read_parquet(tmp_path / "command" / f"{name}.parquet")
        assert_frame_equal(getattr(results, name).drop(columns="time", errors="ignore"), expected, check_exact=True)
    assert len(results.notes) > 2
    assert all(note in done.stdout + done.stderr for note in results.notes)
    written = [{path.name: path.read_bytes() for path in (tmp_path / by).iterdir()} for by in ("python", "command")]
    assert written[0].keys() == written[1].keys()
    assert [name for name in written[0] if written[0][name] != written[1][name]] == []


def test_a_path_a_text_a_dictionary_and_a_frame_give_the_same(street, meters):
    expected = gridseal.study(street)
    assert expected.variants["bill"].round(2).tolist() == [190.19, 133.36, 133.36, 121.44]
    assert expected.member_quarters is None
    assert_same(gridseal.study(street.read_text(), folder=street.parent), expected)
    config = gridseal.Study(str(street)).config
    del config["files"]
    assert_same(gridseal.study(config, meters), expected)
    with pytest.raises(gridseal.StudyError, match="`files` names no meter files"):
        gridseal.study(config)


def test_the_configuration_may_use_toml_1_1():
    assert gridseal.Study("sharing = {\n  key = 'dynamic',\n}").config == {"sharing": {"key": "dynamic"}}


def test_a_dictionary_may_hold_numpy_values(config, day):
    config["market"] = {"kind": "uniform", "bids": {"random": np.int64(1)}}
    config["sweep"] = {"market.bids.random": np.arange(2)}
    assert len(gridseal.study(config, day).variants) == 3
    with pytest.raises(gridseal.StudyError, match=r"`sharing\.price` is None"):
        gridseal.study(config | {"sharing": {"price": None}}, day)


@pytest.mark.parametrize(
    ("old", "new"), [("22 ct", "22 kg"), ("street.csv", "none.csv"), ('"House_20"', '"Hut"'), ("[sharing]", "[sharing")]
)
def test_errors_have_the_message_of_the_command(street, command, old, new):
    (file := street.with_name("wrong.toml")).write_text(street.read_text().replace(old, new))
    for path in (file, file.with_name("missing.toml")):
        with pytest.raises(gridseal.StudyError, match=path.name) as raised:
            gridseal.study(path)
        assert str(raised.value) in command("study", path).stderr
        assert str(pickle.loads(pickle.dumps(raised.value))) == str(raised.value)


def test_an_error_in_a_dictionary_has_no_line(config, day):
    config["member"][3]["tariff"] = "day"
    with pytest.raises(gridseal.StudyError, match=r"^unknown tariff"):
        gridseal.study(config, day)


@pytest.mark.parametrize("kind", ["csv", "parquet"])
@pytest.mark.parametrize("unit", ["s", "us", "ns"])
@pytest.mark.filterwarnings("ignore:.*no meter backs")
def test_schedules_and_bids_are_read_as_pandas_writes_them(config, battery, day, tmp_path, kind, unit):
    times = day["time"].drop_duplicates().dt.as_unit(unit)
    schedule = pd.DataFrame({"time": times, "member": "House_01", "energy_wh": 20.0}).set_index("time")
    bids = pd.DataFrame(
        {
            "epoch": int(times[40].timestamp()) // 900,
            "member": pd.Categorical(["House_01", "House_07"]),
            "side": ["offer", "bid"],
            "energy_wh": np.array([300, 200], np.uint16),
            "price": np.array([0.1, 24.1], np.float32),
            "checked": True,
        },
        index=[7, 3],
    )
    getattr(schedule, f"to_{kind}")(tmp_path / f"s.{kind}")
    getattr(bids, f"to_{kind}")(tmp_path / f"b.{kind}")
    config["battery"] = [battery | {"members": ["House_01"], "control": {"schedule": tmp_path / f"s.{kind}"}}]
    config["market"] = {"kind": "pay-as-bid", "bids": {"file": f"b.{kind}"}}
    with pytest.warns(gridseal.StudyWarning, match="an order's price reaches 24"):
        last = gridseal.study(config, day, folder=tmp_path).variants.iloc[-1]
    assert (last["charged_wh"], last["auction_wh"], last["market_surplus"]) == (96 * 20, 200, 4.8)

    getattr(schedule.tz_localize(None), f"to_{kind}")(tmp_path / f"s.{kind}")
    with pytest.raises(gridseal.StudyError, match=r"no time zone|with an offset"):
        gridseal.study(config, day, folder=tmp_path)


def test_other_threads_run_and_ctrl_c_interrupts(config, tmp_path):
    # The study waits for its meter file, which stays open until the interrupt has arrived.
    os.mkfifo(pipe := tmp_path / "m.csv")
    interrupted = threading.Event()

    def interrupt():
        with pipe.open("w"):
            signal.raise_signal(signal.SIGINT)
            interrupted.wait(60)

    previous = signal.signal(signal.SIGINT, signal.default_int_handler)
    (thread := threading.Thread(target=interrupt, daemon=True)).start()
    try:
        with pytest.raises(KeyboardInterrupt):
            gridseal.study(config | {"files": [{"path": pipe}]})
        assert thread.is_alive()
    finally:
        interrupted.set()
        signal.signal(signal.SIGINT, previous)
    thread.join()


def test_a_study_keeps_its_input(config, day):
    study = gridseal.Study(config, day)
    expected = study.run()
    config.clear()
    day.loc[:, "used_wh"] = 0
    # Dask sends large buffers apart from the pickle, and they may arrive at odd addresses.
    buffers = []
    pickled = pickle.dumps(study, protocol=5, buffer_callback=buffers.append)
    copy = pickle.loads(pickled, buffers=[memoryview(b" " + bytes(buffer))[1:] for buffer in buffers])
    assert_same(copy.run(), pickle.loads(pickle.dumps(expected)))


def test_a_sweep_runs_on_dask(config, battery, day):
    sizes = ["1 kWh", "2 kWh", "4 kWh"]
    studies = [gridseal.Study(config | {"battery": [battery | {"capacity": size}]}, day) for size in sizes]
    local = {"host": "127.0.0.1", "dashboard_address": None, "scheduler_kwargs": {"dashboard_address": "127.0.0.1:0"}}
    with LocalCluster(n_workers=2, threads_per_worker=1, **local) as cluster, Client(cluster) as client:
        results = client.gather(client.map(gridseal.Study.run, studies))
        with pytest.raises(gridseal.StudyError, match="missing field"):
            client.submit(gridseal.study, {}).result()
    swept = gridseal.study(config | {"battery": [battery], "sweep": {"battery.home.capacity": sizes}}, day)
    bills = [each.variants["bill"].iloc[-1] for each in results]
    assert bills == swept.variants["bill"].tolist()[1:]
    assert len(set(bills)) == 3


def test_results_have_times_and_swept_values(config, day):
    config |= {"market": {"kind": "uniform"}, "sweep": {"market.bids.random": [1, 2], "sharing.price": ["9 ct"]}}
    results = gridseal.study(config, day)
    swept = results.variants[["base_variant", "market.bids.random", "sharing.price"]]
    assert swept.dropna().to_numpy().tolist() == [["as agreed", 1, "9 ct"], ["as agreed", 2, "9 ct"]]
    last = results.quarters.iloc[-1]
    assert (str(last["time"]), last["market.bids.random"]) == ("2016-06-09 23:45:00+02:00", 2)


def test_assumptions_about_files_and_doubtful_figures_are_warnings(config, battery, day, tmp_path):
    day[:96].to_csv(tmp_path / "p.csv", columns=["time", "used_wh"], header=["time", "price"], index=False)
    config["series"] = [{"name": "spot", "path": tmp_path / "p.csv", "column": "price", "unit": "ct/kWh"}]
    config["tariff"][0]["sell"] = "90 ct"
    with pytest.warns(gridseal.StudyWarning) as warned:
        gridseal.study(config | {"guess": True, "battery": [battery | {"control": "own-bill"}]}, day)
    assert "p.csv: assumed that times are the start" in str(warned[0].message)
    assert "may not be optimal" in str(warned[-1].message)


def test_verify_says_that_a_frame_replaced_the_meter_files(street, day, command, tmp_path):
    gridseal.study(street, day, out=tmp_path)
    assert "meter values came from memory" in command("verify", tmp_path, "--inputs", street.parent).stdout


@pytest.mark.parametrize(("currency", "shown"), [("JPY", "31"), ("INR", "31.23"), ("KWD", "31.234")])
def test_amounts_are_shown_with_the_currencys_decimals(currency, shown, command, tmp_path):
    tariff = {"name": "t", "buy": f"31.2341 {currency}/kWh"}
    config = {"name": "one", "currency": currency, "member": [{"name": "A"}], "tariff": [tariff]}
    used = pd.DataFrame({"epoch": [1978120, 1978121], "meter": "A", "used_wh": 500})
    saved = gridseal.Study(config, used).save(tmp_path)
    assert gridseal.study(saved).variants["bill"].tolist() == [31.2341]
    assert shown in command("study", saved).stdout.split()
    assert f'"decimals":{len(shown[3:])}' in (tmp_path / "results/report.html").read_text()
