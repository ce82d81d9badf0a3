"""Names mechanisms by their functions and arguments."""

import inspect
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any

import numpy as np

LONGEST_VALUE = 60


def labels(functions: Sequence[Any]) -> list[str]:
    """Returns distinct labels, such as `sell(k=2)`. Functions that nothing tells apart are numbered.

    A label has the arguments of a `partial`, and the other settings that differ among functions of one name.
    """
    described, texts = [_describe(function) for function in functions], []
    for name, given, settings in described:
        namesakes = [others for other, _, others in described if other == name]
        differing = [key for key in settings if any(key in one and one[key] != settings[key] for one in namesakes)]
        shown = [*given, *(f"{key}={settings[key]}" for key in differing)]
        texts.append(f"{name}({', '.join(shown)})" if shown else name)
    counts = Counter(texts)
    return [f"{text} #{texts[:end].count(text)}" if counts[text] > 1 else text for end, text in enumerate(texts, 1)]


def _describe(function: Any) -> tuple[str, list[str], dict[str, str]]:
    """Returns the name, the arguments of a `partial`, and the defaults, captured variables and attributes."""
    if isinstance(function, partial):
        name, given, inner = _describe(function.func)
        keywords = (f"{key}={_show(value)}" for key, value in function.keywords.items())
        return name, [*given, *map(_show, function.args), *keywords], inner
    owner = getattr(function, "__self__", function)
    attributes = (*getattr(owner, "__dict__", ()), *getattr(owner, "__slots__", ()))
    settings = {key: getattr(owner, key, None) for key in attributes}
    # Not every callable has a signature or a closure.
    with suppress(TypeError, ValueError):
        parameters = inspect.signature(function).parameters.values()
        settings |= {each.name: each.default for each in parameters if each.default is not each.empty}
        settings |= inspect.getclosurevars(inspect.unwrap(function)).nonlocals
    return _name(function), [], {key: _show(value) for key, value in settings.items()}


def _name(value: Any) -> str:
    return str(getattr(value, "__name__", type(value).__name__))


def _show(value: Any) -> str:
    """Returns a short text that is the same in every run."""
    value = value.item() if isinstance(value, np.generic) else value
    if isinstance(value, set | frozenset):
        value = sorted(value, key=repr)
    text = f"{value:.12g}" if isinstance(value, float) else repr(value)
    return text if len(text) <= LONGEST_VALUE and text.isprintable() and " at 0x" not in text else _name(value)
