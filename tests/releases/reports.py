#!/usr/bin/env python3
"""Random reports of followers, for reports.bats. The same seed gives the same reports.

reports.py mount SEED FILE FIRST LAST  writes them to a mount's .quorum/followers, as several users
reports.py stored SEED FIRST LAST      prints a member's file of absent followers with a token

The copies have revisions from FIRST to LAST, and each follower has seen LAST.
"""

import os
import random
import re
import sys
import time

PATHS = [
    "",
    "open",
    "open/conf",
    "open/conf/site",
    "open/50% a\tb",
    "open/gone/secret",
    "shut",
    "shut/secret",
    "unlisted/secret",
    "other",
]
LINKS = ["open/link", "open/%0A", "shut/link", "other/link"]
STATES = ["runs", "busy", "due", "refused", "refused", "starting", "departed", "lost"]
REASONS = ["", "", "a secret", "100%\tof\nit", "é\x1b[2J", "link", "x\tpartial"]
DELAYS = [0, 3600, 86400]
TOKENS = ["narrow", "wide"]


def escape(text: str) -> str:
    return re.sub(r"[\x00-\x1f\x7f%]", lambda m: f"%{ord(m[0]):02X}", text)


def own_report(rng: random.Random, name: str, first: int, last: int) -> str:
    runs = rng.choice([0, last, rng.randint(first, last), rng.randint(first, last)])
    numbers = [runs, last, last, rng.choice(DELAYS), rng.choice([0, 3000])]
    fields = [name, rng.choice(STATES), rng.choice(PATHS), *map(str, numbers)]
    fields.append(rng.choice(REASONS))
    if rng.random() < 0.4:
        links = rng.sample(LINKS, rng.randint(1, 3))
        fields.append("".join(link + "\n" for link in links))
    if rng.random() < 0.1:  # as another program may write it
        fields = fields[: rng.randint(2, 8)]
    return "\t".join(map(escape, fields))


def write_reports(rng: random.Random, file: str, first: int, last: int) -> None:
    """Some names are reported by two users in a row."""
    for i in range(rng.choice([2, 5, 14])):
        name = f"web{i}:" + rng.choice(["/etc/live", "/50%", "/a\tb\n"])
        for uid in rng.sample([0, 1234, 4321], rng.choice([1, 1, 2])):
            os.seteuid(uid)
            with open(file, "w", encoding="utf-8") as followers:
                followers.write(own_report(rng, name, first, last) + "\n")
            os.seteuid(0)


def print_stored(rng: random.Random, first: int, last: int) -> None:
    for i in range(6):
        delay = rng.choice(DELAYS)
        texts = [rng.choice(TOKENS), f"edge{i}:/50%"]
        texts += rng.sample(PATHS[1:], rng.randint(1, 3))
        if delay:
            print("delay", delay)
        has_departed = rng.randint(0, 1)
        runs = rng.randint(first, last)
        heard = int(time.time()) - 1000
        print(has_departed, heard, runs, i + 1, "\t".join(map(escape, texts)))


def main() -> None:
    mode, seed, *file, first, last = sys.argv[1:]
    if mode == "mount":
        write_reports(random.Random(seed), file[0], int(first), int(last))
    else:
        print_stored(random.Random(seed), int(first), int(last))


main()
