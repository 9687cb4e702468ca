"""The clock of the benchmarks that run other programs."""

import resource


def processor_seconds() -> float:
    """Returns the CPU time of finished subprocesses, including those that they have waited for."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime
