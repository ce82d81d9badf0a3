"""The package's exception and warning."""

import warnings
from collections.abc import Iterable


class StudyError(ValueError):
    """The input is invalid, or a file can't be read or written. The message is that of the command line."""

    # The start of the message that names a community file and its line.
    _place = ""


class StudyWarning(UserWarning):
    """The results rest on an assumption, or are incomplete, in a way that the caller may not expect."""


def warn(messages: Iterable[str]) -> None:
    """Warns at the line that called the caller."""
    for message in messages:
        warnings.warn(message, StudyWarning, stacklevel=3)
