"""Selects the tests that `make campaign` runs instead of `make test`, in files that carry no `campaign` marker.

Give new tests `@pytest.mark.campaign` instead of listing them here. A name stands for the one test of the file
that starts with `test_` and that name. `name[pattern]` selects only the cases whose id matches a shell pattern.
"""

from fnmatch import fnmatchcase
from pathlib import Path

import pytest

# Files that are slow or time-sensitive as a whole. The named tests stay in the gate as smoke tests.
FILES_EXCEPT = {
    "test_backup.py": ["a_new_cluster_from_a_file", "a_damaged_file", "nobody_without_an_admin_key"],
    "test_certificates.py": [],
    "test_clock_skew.py": [],
    "test_corruption.py": [],
    "test_debts.py": [],
    "test_disk.py": [],
    "test_doubt.py": [],
    "test_drain.py": ["a_drain_lets_requests_end"],
    "test_exact.py": ["no_prompt_is_counted"],
    "test_failover.py": ["a_restarted_node_catches_up"],
    "test_haproxy.py": [],
    "test_hostile.py": ["a_key_revoked_while", "a_cut_limit"],
    "test_identity.py": [],
    "test_joining.py": [],
    "test_levels.py": [],
    "test_local.py": [],
    "test_membership.py": [],
    "test_moves.py": [],
    "test_old_copies.py": [],
    "test_overspend.py": [],
    "test_patience.py": [],
    "test_paused_node.py": [],
    "test_recover.py": [],
    "test_removed_budgets.py": [],
    "test_restart.py": ["what_was_acknowledged_survives"],
    "test_revocation.py": [
        "a_rotation_without_overlap",
        "a_fallback_goes_by",
        "who_revokes_a_key_that_may_do_without",
    ],
    "test_service.py": [],
    "test_slow_disk.py": [],
    "test_theseus.py": [],
    "test_windows.py": ["a_window_budget_tells", "a_lifetime_budget"],
}

# Single tests that are slow, or that fail on a slow machine because they bound a duration or a throughput.
TESTS = {
    "test_buckets.py": [
        "requests_per_minute_hold",
        "tokens_per_minute_count",
        "who_comes_too_early",
        "a_bucket_that_is_hammered",
        "what_a_dead_session_holds",
    ],
    "test_charging.py": [
        "an_answer_is_charged_as[*silent]",
        "an_answer_is_charged_as[*stalls*]",
        "what_an_earlier_target",
        "a_provider_with_cancel",
        "a_stream_that_was_not_sent_yet",
    ],
    "test_cut.py": ["what_a_slow_client_left_unread"],
    "test_estimates.py": ["far_more_run_at_once", "in_no_stretch_of_time", "a_debt_makes_the_next", "a_debt_that_a_client"],
    "test_faults.py": ["the_ledger_says_what[stall*]", "nobody_cools_down_for_hanging_up", "a_client_that_does_not_read"],
    "test_idempotency.py": [
        "who_does_not_want_to_wait",
        "a_client_that_hangs_up_finds",
        "what_a_node_was_executing",
        "a_node_that_lives_although",
        "a_node_that_is_told_to_stop",
        "the_leader_dies_meanwhile",
        "without_a_quorum_nothing_begins",
        "an_answer_that_comes_while",
        "the_last_byte_waits",
        "an_answer_that_was_given",
        "clients_that_come_again",
    ],
    "test_large.py": ["memory_stays_flat"],
    "test_permits.py": ["a_provider_that_says_nothing", "permits_of_a_node_that_was_killed"],
    "test_realtime.py": ["a_revoked_key_ends"],
    "test_routing.py": [
        "the_faster_target",
        "when_a_target_takes_long",
        "a_shadow_has_more_time",
        "no_cheaper_model_answers",
        "a_hedge_that_fails_does_not",
        "a_hedge_pays_by",
        "a_hedge_passes_over",
    ],
    "test_start.py": ["a_node_that_is_told_to_stop", "a_node_that_finds_no_cluster", "a_node_that_is_told_wrong_seeds"],
    "test_subjects.py": ["fifty_at_once_on_a_budget", "fifty_at_once_of_an_end_user", "one_end_user_is_limited"],
    "test_usage.py": ["the_total_leaves_out"],
    "test_waiting.py": ["a_client_may_say_that_it_does_not_wait"],
}

TESTS_FOLDER = Path(__file__).resolve().parents[1]


def matches(item, entry):
    """Returns whether an entry selects a test. A name that fits no test of the file, or several, is an error."""
    name, _, pattern = entry.removesuffix("]").partition("[")
    tests = [test for test in vars(item.module) if test.startswith(f"test_{name}")]
    if len(tests) != 1:
        raise pytest.UsageError(f"{__file__}: {name!r} fits {len(tests)} tests of {item.path.name}")
    return item.originalname == tests[0] and (not pattern or fnmatchcase(item.callspec.id, pattern))


def is_listed(item):
    """Returns whether the lists above move a collected test to the campaign."""
    if item.path.resolve().parent != TESTS_FOLDER:
        return False
    file = item.path.name
    if file in FILES_EXCEPT:
        return not any(matches(item, entry) for entry in FILES_EXCEPT[file])
    return any(matches(item, entry) for entry in TESTS.get(file, []))
