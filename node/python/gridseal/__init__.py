"""Studies of energy communities, with the results of `gridseal study`.

`gridseal.env` has a market for learning agents; it needs the extra `gridseal[agents]`.
"""

from . import _native
from ._errors import StudyError, StudyWarning
from ._meters import read_meters
from ._study import Results, Study, study

__all__ = ["Results", "Study", "StudyError", "StudyWarning", "read_meters", "study"]
__version__: str = _native.VERSION
