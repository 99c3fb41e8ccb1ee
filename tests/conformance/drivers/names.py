"""Prints the path of the package, and its public API as lines that must stay true in later releases."""

import inspect
from collections.abc import Callable

import kvorum
import kvorum.pytest_plugin


def print_arguments(name: str, function: Callable[..., object]) -> None:
    parameters = inspect.signature(function).parameters.values()
    print(name, "requires", [one.name for one in parameters if one.default is one.empty])
    print(name, "is a coroutine function:", inspect.iscoroutinefunction(function))
    for position, one in enumerate(parameters):
        print(name, "takes", one.name, "by name" if one.kind is one.KEYWORD_ONLY else f"at {position}")
        if one.default is not one.empty:
            print(name, "has the default", one.name, "=", repr(one.default))


def print_class(name: str, cls: type) -> None:
    for base in cls.__mro__:
        if not base.__module__.startswith("kvorum") or base.__name__ in kvorum.__all__:
            print(name, "is a", base.__name__)
    # Applications get the other classes from the client.
    constructed = issubclass(cls, kvorum.Condition | kvorum.Operation | kvorum.Entry | kvorum.Change)
    for attribute in sorted({*dir(cls), *inspect.get_annotations(cls)}):
        member = getattr(cls, attribute, None)
        special = attribute.endswith("__") and inspect.isfunction(member) and (attribute != "__init__" or constructed)
        if special or not attribute.startswith("_"):
            print(name, "has", attribute)
            if inspect.isfunction(member):
                print_arguments(f"{name}.{attribute}", member)


print(kvorum.__file__)
for module in kvorum, kvorum.aio:
    for exported in module.__all__:
        value = getattr(module, exported)
        print(module.__name__, "exports", exported)
        if callable(value):
            (print_class if inspect.isclass(value) else print_arguments)(f"{module.__name__}.{exported}", value)
for fixture in dir(kvorum.pytest_plugin):
    if fixture.startswith("kvorum_"):
        print("pytest has the fixture", fixture)
