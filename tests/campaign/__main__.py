"""The command line: `python3 -m campaign CLONE RESULTS`, with `CAMPAIGN_SEED` and `CAMPAIGN_PARTS` as variables."""

import fcntl
import os
import signal
import sys
import time
from pathlib import Path

from campaign.parts import GROUPS, PARTS, Part
from campaign.runner import Runner, table
from campaign.store import Store

INTERRUPTED = 130


def select(text: str) -> list[Part]:
    known = {part.name: part for part in PARTS}
    names = [name for word in text.replace(",", " ").split() for name in GROUPS.get(word, (word,))]
    if unknown := [name for name in names if name not in known]:
        sys.exit(f"campaign: there is no part {unknown[0]}; choose from {', '.join([*known, *GROUPS])}")
    return [known[name] for name in dict.fromkeys(names or known)]


def choose_seed(text: str, store: Store) -> int:
    """Keeps the last seed unless `text` names another, because results are stored under it. Make resolves `new`."""
    if text.isdecimal() and int(text) < 2**63:
        seed = int(text)
    elif text:
        sys.exit(f"campaign: CAMPAIGN_SEED must be `new` or a number below 2^63, and is {text}")
    elif (seed := store.get("seed")) is None:
        seed = int(time.time())
    store.put("seed", seed)
    return seed


def run(runner: Runner, selected: list[Part]) -> int:
    ran, is_interrupted = set[Part](), False
    try:
        for part in selected:
            if runner.stored(part).verdict != "passed":
                print(f"campaign: running {part.name} with CAMPAIGN_SEED={runner.seed}", flush=True)
                runner.run(part)
                ran.add(part)
    except KeyboardInterrupt:
        is_interrupted = True
    results = {part: runner.stored(part) for part in PARTS}
    print(f"\ncampaign: CAMPAIGN_SEED={runner.seed}\n{table(results, ran)}")
    if is_interrupted:
        print(f"campaign: interrupted; go on with: make campaign CAMPAIGN_SEED={runner.seed}")
        return INTERRUPTED
    # A run that has only skipped, as after a mistyped filter, shows nothing.
    return int({results[part].verdict for part in selected} - {"skipped"} != {"passed"})


def main(root: Path, store: Store) -> int:
    selected = select(os.environ.get("CAMPAIGN_PARTS", ""))
    if not (root / ".git").exists():
        sys.exit("campaign: this is not a git clone, and the campaign needs the list of files and earlier releases")
    with (store.folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            sys.exit("campaign: another campaign is running, and timing tests need the machine to themselves")
        seed = choose_seed(os.environ.get("CAMPAIGN_SEED", "").strip(), store)
        return run(Runner(root, store, seed), selected)


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    sys.exit(main(Path(sys.argv[1]), Store(Path(sys.argv[2]))))
