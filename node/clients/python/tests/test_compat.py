"""Programs written for 0.2.0 keep working and get the same results. Don't adapt their calls to a later interface.

`compat-68c8688.json` has that release's results. To record a release, run this file as a script with its package.
"""

import inspect
import json
import pickle
import socket
import subprocess
import tempfile
from pathlib import Path

import pandas as pd
import pytest

import gridseal
from gridseal.env import MarketEnv

METERS = """\
start,House_1_load_Wh,House_1_pv_Wh,House_2_load_Wh
2024-06-01T10:00Z,120,900,300
2024-06-01T10:15Z,125,610,307
2024-06-01T10:30Z,130,20,314
"""
COMMUNITY = """\
name = "Two houses"
time_zone = "Europe/Vienna"
grid_co2 = "400 g/kWh"
files = [{ path = "meters.csv" }]
tariff = [{ name = "standard", buy = "20 ct", sell = "6 ct", grid = "9 ct" }]
member = [{ name = "House_1" }, { name = "House_2" }]
sharing = { key = "dynamic", price = "12 ct" }
results = { member_quarters = true }
battery = [{ name = "home", members = ["House_1"], capacity = "1 kWh", power = "1 kW", efficiency = "95 %", control = "own-use" }]
"""


def columns(frame):
    values = json.loads(frame.to_json(date_format="iso"))
    return {name: [frame[name].dtype.kind, *values[name].values()] for name in frame}


def community(folder):
    (folder / "meters.csv").write_text(METERS)
    (folder / "community.toml").write_text(COMMUNITY)
    return folder / "community.toml"


def parameters(function):
    """What callers rely on: which parameters are required, their positions, and their defaults."""
    every = inspect.signature(function).parameters.values()
    named = [each for each in every if each.kind not in (each.VAR_POSITIONAL, each.VAR_KEYWORD)]
    return (
        {"required": [each.name for each in named if each.default is each.empty]}
        | {each.name: {} if each.kind == each.KEYWORD_ONLY else {"position": place} for place, each in enumerate(named)}
        | {"defaults": {each.name: repr(each.default) for each in named if each.default is not each.empty}}
    )


def interface(_folder):
    found = {}
    for item in [MarketEnv, *(getattr(gridseal, name) for name in gridseal.__all__)]:
        if inspect.isfunction(item):
            found[item.__name__] = parameters(item)
            continue
        found[item.__name__] = {base.__name__: True for base in item.__mro__ if base.__name__ != "Generic"}
        for name, method in inspect.getmembers(item, inspect.isfunction):
            if method.__module__.startswith("gridseal") and (name == "__init__" or not name.startswith("_")):
                found[f"{item.__name__}.{name}"] = parameters(method)
    return found


def studies(folder):
    file = community(folder)
    meters = gridseal.read_meters([folder / "*.csv"], layout={"stamp": "start"}, time_zone="Europe/Vienna")
    study = gridseal.Study(file)
    results = pickle.loads(pickle.dumps(study)).run(out=folder / "out")
    for same in (gridseal.study(COMMUNITY, folder=folder), gridseal.study(study.config, meters)):
        pd.testing.assert_frame_equal(same.members, results.members)
    assert meters.attrs["notes"] and results.notes
    with pytest.raises(gridseal.StudyError):
        gridseal.study(study.config | {"time_zone": "Nowhere"}, meters)
    tables = ("variants", "members", "quarters", "flows", "member_quarters")
    return {name: columns(getattr(results, name)) for name in tables} | {
        "meters": columns(meters),
        "files": {path.name: True for path in sorted((folder / "out").iterdir())},
    }


def agents(folder):
    config = gridseal.Study(community(folder)).config | {"market": {"kind": "uniform"}}
    env = MarketEnv(gridseal.Study(config, folder=folder), agents=["House_1"])
    steps = [env.reset(seed=1)[0]["House_1"].tolist()]
    while env.agents:
        observations, *rest = env.step({"House_1": [100, -200, 0.08]})
        steps.append([observations["House_1"].tolist(), *rest])
    return {
        "fields": [env.observation_fields, env.action_fields],
        "actions": [env.action_space("House_1").low.tolist(), env.action_space("House_1").high.tolist()],
        "steps": steps,
        "bills": env.bills,
        "replayed": gridseal.study(env.save(folder / "episode")).variants["bill"].tolist(),
    }


def client(folder):
    def command(*arguments):
        return subprocess.check_output(["gridseal", *arguments], cwd=folder, text=True).strip()

    with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
        api, peer = (f"127.0.0.1:{each.getsockname()[1]}" for each in (first, second))
    (folder / "cluster.toml").write_text(f'development = false\n[[node]]\nid = 1\napi = "{api}"\npeer = "{peer}"\n')
    command("keys", "init", "--rules", "2")
    with subprocess.Popen(["gridseal", "node", "--id", "1"], cwd=folder) as node:
        try:
            admin = gridseal.Client(
                [api], key=folder / "data/admin.key", genesis=folder / "data/genesis.json", patience=60
            )
            admin.call("access.grant", key=command("keys", "new", "roof.key"), role="operator", scope="roof")
            admin.call("contract.add", contractId="sun", assetId="roof", partnerId="flat", direction="to", energy=9)
            rows = [{"meterId": "roof", "epoch": 7, "drawn": -50, "label": "day"}]
            booked = admin.batch("balancing.setSettlements", rows, idempotency_key="once")
            admin.call("balancing.sealEpoch", epoch=7, idempotency_key="seal")
            reader = gridseal.Client(api, token=command("token", "--key", "roof.key"))
            journal = reader.call("balancing.journal", assetId="roof", epoch=7)["statements"]
            operator = gridseal.Client(f"http://{api}", key=folder / "roof.key")
            with pytest.raises(gridseal.Forbidden) as refused:
                operator.call("asset.upsert", assetId="flat")
            with pytest.raises(gridseal.Pending) as pending:
                operator.call("contract.cancel", contractId="sun", valid_from=7)
        finally:
            node.kill()
    with pytest.raises(gridseal.NoAnswer) as silence:
        gridseal.Client(api, patience=0).call("asset.upsert", assetId="roof", idempotency_key="again")
    return {
        "booked": booked["booked"],
        "journal": [[each["kind"], each["from"], each["to"], each["energy"]] for each in journal],
        "refused": [refused.value.status, refused.value.code, refused.value.details["scope"]],
        "pending": [len(pending.value.digest), pending.value.parties, pending.value.admins],
        "unanswered": silence.value.idempotency_key,
    }


PROGRAMS = (interface, studies, agents, client)


def assert_unchanged(recorded, current, path):
    """Dictionaries may have gained keys."""
    if isinstance(recorded, dict):
        for key, value in recorded.items():
            assert key in current, f"{path} has no {key}"
            assert_unchanged(value, current[key], f"{path}.{key}")
    elif isinstance(recorded, list):
        assert len(current) == len(recorded), f"{path}: {current} instead of {recorded}"
        for place, value in enumerate(recorded):
            assert_unchanged(value, current[place], f"{path}[{place}]")
    else:
        assert current == (pytest.approx(recorded, abs=1e-9) if isinstance(recorded, float) else recorded), path


@pytest.mark.parametrize("program", PROGRAMS)
def test_a_program_gets_the_results_of_the_release(program, tmp_path):
    recorded = json.loads(Path(__file__).with_name("compat-68c8688.json").read_text())
    assert_unchanged(recorded[program.__name__], program(tmp_path), program.__name__)


def record(program):
    with tempfile.TemporaryDirectory() as folder:
        lines = ",\n".join(f'  "{key}": {json.dumps(value)}' for key, value in program(Path(folder)).items())
    return f'"{program.__name__}": {{\n{lines}\n}}'


if __name__ == "__main__":
    print("{", ",\n".join(map(record, PROGRAMS)), "}", sep="\n")
