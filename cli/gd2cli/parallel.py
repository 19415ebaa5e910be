"""Send several requests at the same time.

Importing concurrent.futures, which loads logging, would take longer than the requests themselves.
"""

import threading
from collections.abc import Callable, Mapping
from typing import Any


def in_parallel(calls: Mapping[str, Callable[[], Any]]) -> dict[str, Any]:
    """Run each call in a thread, and return the results by name, or raise the first call's error.

    >>> in_parallel({"a": int, "b": list})
    {'a': 0, 'b': []}
    """
    results: dict[str, Any] = dict.fromkeys(calls)
    errors: dict[str, BaseException] = {}

    def run(name: str) -> None:
        try:
            results[name] = calls[name]()
        except BaseException as error:
            errors[name] = error

    threads = [threading.Thread(target=run, args=(name,)) for name in calls]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    for name in calls:
        if name in errors:
            raise errors[name]
    return results
