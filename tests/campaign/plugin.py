"""A pytest plugin that marks the timing tests, and reports skipped tests to the campaign."""

import os

import pytest

# Files that predate the marker `timing`. Their campaign tests bound a duration or a rate, or race a timeout.
UNMARKED = """buckets charging clock_skew drain estimates failover faults joining overspend patience paused_node permits
realtime removed_budgets revocation routing slow_disk start usage waiting windows""".split()


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config: pytest.Config, items: list[pytest.Item]) -> None:
    listed = {config.rootpath / f"test_{name}.py" for name in UNMARKED}
    for item in items:
        if item.get_closest_marker("timing"):
            item.add_marker(pytest.mark.campaign)
        elif item.path in listed and item.get_closest_marker("campaign"):
            item.add_marker(pytest.mark.timing)


def pytest_sessionfinish(session: pytest.Session) -> None:
    """Writes the report that `runner.py` describes."""
    path = os.environ.get("CAMPAIGN_REPORT")
    if not path or hasattr(session.config, "workerinput"):
        return
    outcomes = session.config.pluginmanager.getplugin("terminalreporter").stats
    lines = [f"skipped {test.longrepr[2].removeprefix('Skipped: ')}" for test in outcomes.get("skipped", [])]
    if outcomes.get("passed"):
        lines.append("ran")
    # PYTEST_ARGS may select tests of another part only.
    if session.exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        lines.append("skipped no test is selected")
        session.exitstatus = pytest.ExitCode.OK
    with open(path, "a") as report:
        report.writelines(f"{line}\n" for line in lines)
