"""Studies of energy communities, with the results of `gridseal study`.

`Client` calls a cluster's API and signs writes with your key. `gridseal.agent` trades in a cluster's market.

`gridseal.env` has a market for learning agents; it needs the extra `gridseal[agents]`.
"""

from . import _native
from ._client import Client, ClientError, Forbidden, Invalid, NoAnswer, NotFound, Pending, Refused
from ._errors import StudyError, StudyWarning
from ._frames import Frame
from ._mechanism import Quarter, Trade
from ._meters import read_meters
from ._study import Results, Study, study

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
    "Study",
    "StudyError",
    "StudyWarning",
    "Trade",
    "read_meters",
    "study",
]
__version__: str = _native.VERSION
