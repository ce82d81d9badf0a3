"""The tests need the package, and the `gridseal` command on the PATH."""

import subprocess

import pytest

import gridseal


@pytest.fixture(scope="session", autouse=True)
def empty_directory(tmp_path_factory):
    """Keeps the commands from finding the `data` of a cluster that was started in the clone."""
    with pytest.MonkeyPatch.context() as patch:
        patch.chdir(tmp_path_factory.mktemp("cwd"))
        yield


@pytest.fixture(scope="session", autouse=True)
def utc():
    """Keeps the tests' clusters from getting this machine's time zone."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "UTC")
        yield


@pytest.fixture(scope="session")
def command():
    return lambda *arguments: subprocess.run(["gridseal", *arguments], capture_output=True, text=True, check=False)


@pytest.fixture(scope="session")
def street(tmp_path_factory, command):
    """The example's community file."""
    folder = tmp_path_factory.mktemp("street [1]")
    command("study", "--example", folder).check_returncode()
    return folder / "community.toml"


@pytest.fixture(scope="session")
def meters(street):
    return gridseal.read_meters(street.with_name("street.csv"), time_zone="Europe/Berlin")


@pytest.fixture
def config(street):
    """The example without its variants."""
    config = gridseal.Study(street).config
    del config["variant"]
    return config


@pytest.fixture
def battery():
    members = ["House_01", "House_02", "House_09"]
    sizes = {"capacity": "3 kWh", "power": "2 kW", "efficiency": "93 %"}
    return {"name": "home", "members": members, "control": "own-use", **sizes}


@pytest.fixture
def day(meters):
    return meters[meters["time"].dt.day == 9].reset_index(drop=True)
