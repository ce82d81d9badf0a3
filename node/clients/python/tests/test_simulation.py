"""`gridseal.simulate` and `gridseal.sweep`."""

import os
import select
import shlex
import signal
import subprocess
import sys
import time
from pathlib import Path
from typing import Any

import pandas as pd
import pytest

import gridseal

pytestmark = pytest.mark.filterwarnings("ignore:.*no meter backs")

# These names look like a formula and like a missing value.
ROOF, SHOP = "=Roof", "NA"
NOON = pd.date_range("2026-06-10 12:00", periods=4, freq="15min", tz="Europe/Berlin")
PARTITION = {"at": "12:05 to 12:35", "do": "partition", "nodes": [1]}
TRADE = {
    "title": "A trade",
    "nodes": 3,
    "meter": [{"name": "roof", "node": 1, "wh": [-500, -500]}, {"name": "shop", "node": 2, "wh": [300, 300]}],
    "ppa": [{"id": "solar", "seller": "roof", "buyer": "shop", "energy": "1kWh", "price": "10ct"}],
}


def clouds(**terms: Any) -> gridseal.Study:
    """The roof sells 1 kWh in each quarter-hour, but produces only 400 Wh."""
    offers = pd.DataFrame({"time": NOON, "member": ROOF, "side": "offer", "energy_wh": 1000, "price": 0.1})
    bids = pd.concat([offers, offers.assign(member=SHOP, side="bid", price=0.2)])
    config = {
        "name": "Clouds",
        "time_zone": "Europe/Berlin",
        "tariff": [{"name": "standard", "buy": "30 ct", "sell": "8 ct"}],
        "member": [{"name": ROOF, "meters": ["roof"]}, {"name": SHOP, "meters": ["shop"]}],
    }
    net = pd.DataFrame({"roof": -400, "shop": 1000}, NOON)
    terms = terms or {"market": {"kind": "uniform", "bids": bids}}
    return gridseal.Study(config | terms, {"net": gridseal.Frame(net, unit="Wh")})


def market(**keys: Any) -> dict[str, Any]:
    community = {"file": clouds(), "market": "cluster", "gate": "0m", "hours": "12:00 to 13:00"}
    return {"title": "Clouds", "nodes": 3, "community": community, **keys}


def test_a_study_is_the_community_and_its_tables_have_the_studys_energy(tmp_path: Path) -> None:
    result = gridseal.simulate(market(fault=[PARTITION]), out=tmp_path / "new")
    assert result.ok and result.verdict.startswith("PASSED")
    assert "The market</h2>" in (tmp_path / "new/report.html").read_text(encoding="utf-8")

    in_study = clouds().run().members.query("variant == 'as agreed'")
    assert result.members["member"].tolist() == [ROOF, SHOP]
    assert result.members["fault_free_from_grid_wh"].tolist() == [2400, 0]
    for column in ["from_community_wh", "to_community_wh", "from_grid_wh", "to_grid_wh", "bill"]:
        assert result.members[f"fault_free_{column}"].tolist() == pytest.approx(in_study[column].tolist())

    quarters = result.quarters
    assert quarters["time"].tolist() == NOON.tolist() and str(quarters["time"].dt.tz) == "Europe/Berlin"
    assert quarters["final_traded_wh"].tolist() == quarters["volume_wh"].tolist() == [1000, 1000, 0, 1000]
    assert quarters["price"].fillna(0).tolist() == [0.15, 0.15, 0, 0.15]
    in_file = pd.read_csv(tmp_path / "new/quarters.csv")
    assert quarters["first_sealed"].dt.strftime("%H:%M").tolist() == in_file["first_sealed"].tolist()
    assert result.fills.query("missed")[["member", "time"]].to_numpy().tolist() == [[ROOF, NOON[2]]]
    assert result.batteries is None


def test_a_sweep_has_the_quarter_hours_of_each_run(capsys: pytest.CaptureFixture[str]) -> None:
    swept = gridseal.sweep(market(fault=[PARTITION]), fault_length=["0m", "30m"], day=NOON[0], seeds=range(3, 4))
    assert swept.ok and swept.failures.empty and "All checks passed in 2 runs" in repr(swept)
    assert "run 2 of 2" in capsys.readouterr().err

    traded = swept.quarters.pivot_table("final_traded_wh", index="time", columns="fault_minutes")
    assert traded.index.tolist() == NOON.tolist()
    assert traded.to_dict("list") == {0: [1000] * 4, 30: [1000, 1000, 0, 1000]}
    assert swept.runs["final_traded_wh"].tolist() == [4000, 3000]
    assert set(swept.quarters["seed"]) == {3} and set(swept.members["day"]) == {pd.Timestamp("2026-06-10")}


def test_the_simulators_warnings_and_caveats_are_pythons() -> None:
    study = clouds(ppa=[{"seller": ROOF, "buyer": SHOP, "price": "10 ct", "share": "50 %"}])
    scenario = {"title": "Dark", "nodes": 3, "community": study, "fault": [PARTITION | {"nodes": [1, 2], "do": "power-cut"}]}
    for function in [gridseal.simulate, gridseal.sweep]:
        with pytest.warns(gridseal.StudyWarning) as warned:
            assert function(scenario).ok
        messages = "\n".join(str(warning.message) for warning in warned)
        assert "faults can't touch the PPAs" in messages and "lost its majority" in messages
        assert {warning.filename for warning in warned} == {__file__}


@pytest.mark.parametrize("function", [gridseal.simulate, gridseal.sweep])
def test_a_trades_warnings_are_pythons_and_its_notes_are_not(function: Any, tmp_path: Path) -> None:
    # The name of the file is in every note about it.
    name = "roof: warning: old.csv"
    counts = [(700000 if at < 300 else -15000) + 50 * at for at in range(320)]
    rows = [f"2026-06-{10 + at // 288} {at // 12 % 24:02}:{at % 12 * 5:02},{wh}" for at, wh in enumerate(counts)]
    (tmp_path / name).write_text("\n".join(["start,production (Wh)", *rows]))
    roof = {"name": "roof", "node": 1, "wh": name, "layout": {"counter": True, "count_at": "row-time"}}
    shop = {"name": "shop", "node": 2, "wh": [300] * 96}
    brief = {"at": "12:00", "for": "6s", "do": "partition", "nodes": [1]}
    scenario = TRADE | {"day": "2026-06-10", "time_zone": "UTC", "meter": [roof, shop], "fault": [brief]}

    with pytest.warns(gridseal.StudyWarning) as warned:
        assert function(scenario, folder=tmp_path).ok
    *of_file, of_fault = [str(warning.message) for warning in warned]
    assert of_file and all(message.startswith(f"{tmp_path / name}: a counter restarted") for message in of_file)
    assert of_fault.startswith("the `partition` at 12:00 lasts only")


def test_a_violation_and_an_unmet_expectation_are_results(tmp_path: Path) -> None:
    (tmp_path / "fail.sh").write_text("exit 7")
    scenario = market(program=[{"command": ["sh", "fail.sh"]}])

    result = gridseal.simulate(scenario, folder=tmp_path)
    violated = result.guarantees.query("status == 'violated'")
    assert not result.ok and violated["what"].tolist() == ["program"] and "7" in violated["why"].item()
    assert not result.expectations["met"].all()

    swept = gridseal.sweep(scenario, folder=tmp_path, seeds=range(2))
    assert not swept.ok and swept.runs is None and swept.failures["checker"].tolist() == ["program"] * 2
    assert swept.failures["options"].tolist() == [f"--seed={seed} --nodes=3 --grace=15m --gate=0m" for seed in range(2)]


def test_names_files_and_trades_run_too(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    by_name = gridseal.simulate("ppa-partition", seed=2)
    assert by_name.ok and len(by_name.expectations) > 1 and by_name.quarters is None
    assert list(tmp_path.iterdir()) == []

    subprocess.run(["gridseal-sim", "--example", "ppa-partition"], check=True, capture_output=True)
    with pytest.warns(gridseal.StudyWarning, match="to run your copy, name the file ppa-partition.toml"):
        gridseal.simulate("ppa-partition")
    by_path = gridseal.simulate(tmp_path / "ppa-partition.toml", seed=2)
    assert by_path.details["report"]["trace"] == by_name.details["report"]["trace"]

    swept = gridseal.sweep(TRADE, nodes=[3, 5])
    assert swept.runs["nodes"].tolist() == [3, 5] and swept.quarters is None


def test_a_trade_has_its_bills_and_each_epochs_first_and_final_delivery() -> None:
    # The roof's value of epoch 2 is due at 2 s, and arrives only after that epoch's first seal.
    cut_off = {"at": "1700ms", "do": "partition", "nodes": [1], "for": "2s"}
    result = gridseal.simulate(TRADE | {"duration": "5s", "fault": [{"at": "800ms", "do": "transfer", "node": 2}, cut_off]})
    assert dict(result.bills.to_numpy()) == {"roof": -0.06, "shop": 0.06}

    first, second = result.deliveries.itertuples()
    assert (first.epoch, first.ppa, first.seller, first.buyer) == (1, "solar", "roof", "shop")
    assert (first.first_wh, first.final_wh, second.first_wh, second.final_wh) == (300, 300, 0, 300)
    assert (second.first_amount, second.final_amount) == (0, 0.03)
    assert 1500 < first.first_certified_ms == first.final_certified_ms < 1700
    assert 2500 < second.first_certified_ms < 3700 < second.final_certified_ms


def test_a_sweep_with_an_unmet_expectation_is_not_ok_and_its_advice_works(tmp_path: Path) -> None:
    scenario = TRADE | {"duration": "3s", "expect": ["bill of shop is 9.99"]}
    swept = gridseal.sweep(scenario, out=tmp_path / "my results")
    assert not swept.ok and swept.summary["passed"].tolist() == [0]
    [(options, checker, what)] = swept.failures.to_numpy()
    assert (options, checker) == ("--seed=0 --nodes=3", "expectation") and what.startswith("bill of shop is 9.99: ")

    advice = swept.report.split("replay with `")[1].split("`")[0]
    replayed = subprocess.run(shlex.split(advice), capture_output=True, text=True, check=False)
    assert replayed.returncode == 1 and f"✗ {what}" in replayed.stdout
    assert "With the option `out`" in gridseal.sweep(scenario).report


def test_out_keeps_a_dictionary_with_its_study_and_replaces_no_edited_file(tmp_path: Path) -> None:
    gridseal.simulate(market(title="Earlier"), out=tmp_path)
    result = gridseal.simulate(market(), out=tmp_path)
    kept = tmp_path / "scenario.toml"
    assert gridseal.simulate(kept).details["report"]["trace"] == result.details["report"]["trace"]

    edited = kept.read_text() + "# my remark\n"
    kept.write_text(edited)
    with pytest.raises(gridseal.StudyError, match="scenario.toml, which no run has written, or which was edited since"):
        gridseal.simulate(market(), out=tmp_path)
    assert kept.read_text() == edited


def test_a_studys_relative_layout_is_found(tmp_path: Path) -> None:
    (tmp_path / "roof.csv").write_text("start,energy\n2026-06-10T10:00Z,500\n2026-06-10T10:15Z,400\n")
    (tmp_path / "roof.toml").write_text("unit = 'Wh'\nflow = 'fed-in'\ncounter = false")
    config = {
        "name": "Roof",
        "files": [{"path": "roof.csv", "layout": "roof.toml"}],
        "tariff": [{"name": "standard", "buy": "30 ct", "sell": "8 ct"}],
        "member": [{"name": "roof"}],
    }
    result = gridseal.simulate({"title": "Roof", "nodes": 1, "community": gridseal.Study(config, folder=tmp_path)})
    assert result.members["final_to_grid_wh"].tolist() == [900]


@pytest.mark.parametrize("function", [gridseal.simulate, gridseal.sweep])
@pytest.mark.parametrize(
    ("scenario", "options", "message"),
    [
        ("no-such-example", {}, "^no-such-example: no such file or example"),
        ("outage", {"nodes": 12}, "^invalid value '12' for '--nodes"),
        ("outage", {"folder": "."}, "^`folder` is for a dictionary"),
        (market(nodes=0), {}, "^`nodes` is 0; expected 1 to 9$"),
        (market(), {"variant": "other"}, '^unknown variant "other"'),
        (market(community=clouds(trades=lambda _quarter: [])), {}, "Python mechanism"),
        (market(community=clouds(sharing={"key": "best"})), {}, "^(?!SCENARIO|line )[^/]*best"),
        (market(program=[{"command": ["no-such-program"]}]), {}, "no-such-program"),
        (clouds(), {}, "^the scenario is a Study"),
    ],
)
def test_invalid_input_raises_the_simulators_message(function: Any, scenario: Any, options: Any, message: str) -> None:
    with pytest.raises(gridseal.StudyError, match=message):
        function(scenario, **options)


@pytest.mark.parametrize("options", [{"seeds": [1, 5]}, {"seeds": range(0, 6, 2)}, {"nodes": []}, {"parameters": {"a": "1,2"}}])
def test_a_sweep_refuses_settings_that_the_simulator_would_misread(options: Any) -> None:
    with pytest.raises(gridseal.StudyError, match="`(seeds|nodes|a)`"):
        gridseal.sweep("outage", **options)


@pytest.mark.parametrize("ending", [signal.SIGINT, signal.SIGKILL])
def test_a_sweep_with_its_runs_and_programs_ends_with_python(tmp_path: Path, street: Path, ending: signal.Signals) -> None:
    # The program writes to a pipe when it has started, and keeps that open for as long as it lives.
    os.mkfifo(tmp_path / "alive")
    program = {"command": ["sh", "-c", "exec > alive; echo started; exec sleep 1000"], "patience": "1h"}
    community = {"file": str(street), "hours": "12:00 to 12:30"}
    scenario = {"title": "Endless", "nodes": 1, "community": community, "program": [program]}
    script = f"""
import signal, gridseal
signal.signal(signal.SIGINT, signal.default_int_handler)
gridseal.sweep({scenario!r})
"""
    temporary = tmp_path / "temporary"
    temporary.mkdir()
    environment = os.environ | {"TMPDIR": str(temporary)}
    command = [sys.executable, "-c", script]

    with (
        open(os.open(tmp_path / "alive", os.O_RDONLY | os.O_NONBLOCK)) as pipe,
        subprocess.Popen(command, cwd=tmp_path, env=environment, stdout=subprocess.PIPE) as notebook,
    ):
        ready, _, _ = select.select([pipe, notebook.stdout], [], [])
        assert ready == [pipe], "the sweep ended before its program started"
        notebook.send_signal(ending)
        os.set_blocking(pipe.fileno(), True)
        assert pipe.read() == "started\n"
    assert notebook.returncode == -ending

    # After SIGKILL, another process cleans up.
    deadline = time.monotonic() + 60
    while ending == signal.SIGKILL and any(temporary.iterdir()) and time.monotonic() < deadline:
        time.sleep(0.01)
    assert list(temporary.iterdir()) == []
