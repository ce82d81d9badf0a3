"""Studies of energy communities, with the results of `gridseal study`.

`simulate` and `sweep` run scenarios with faults, as `gridseal-sim` does.

`Client` calls a cluster's API and signs writes with your key. `gridseal.agent` trades in a cluster's market.

`gridseal.env` has a market for learning agents; it needs the extra `gridseal[agents]`.
"""

import importlib
from typing import TYPE_CHECKING

from . import _native
from ._client import Client, ClientError, Forbidden, Invalid, NoAnswer, NotFound, Pending, Refused
from ._errors import StudyError, StudyWarning

# These modules load pandas, which costs an agent or a client a second and 100 MB. They are imported on first use.
_LAZY = {
    "Frame": "._frames",
    "Quarter": "._mechanism",
    "Results": "._study",
    "Simulation": "._simulation",
    "Study": "._study",
    "Sweep": "._simulation",
    "Trade": "._mechanism",
    "read_meters": "._meters",
    "simulate": "._simulation",
    "study": "._study",
    "sweep": "._simulation",
}

if TYPE_CHECKING:
    from ._frames import Frame
    from ._mechanism import Quarter, Trade
    from ._meters import read_meters
    from ._simulation import Simulation, Sweep, simulate, sweep
    from ._study import Results, Study, study
else:

    def __getattr__(name: str) -> object:
        if name not in _LAZY:
            raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
        globals()[name] = value = getattr(importlib.import_module(_LAZY[name], __name__), name)
        return value

    def __dir__() -> list[str]:
        return sorted({*globals(), *_LAZY})


__all__ = [
    "Client",
    "ClientError",
    "Forbidden",
    "Frame",
    "Invalid",
    "NoAnswer",
    "NotFound",
    "Pending",
    "Quarter",
    "Refused",
    "Results",
    "Simulation",
    "Study",
    "StudyError",
    "StudyWarning",
    "Sweep",
    "Trade",
    "read_meters",
    "simulate",
    "study",
    "sweep",
]
__version__: str = _native.VERSION
