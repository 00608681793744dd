"""mailboxes.py ROUNDS DIRECTORY...: three processes add mails to one mbox, and none is lost.

Each DIRECTORY is the same one on another member. A process adds five mails under each lock, while
another one asks for the size of the file.
"""

import mailbox
import multiprocessing
import os
import sys
import time

WRITERS = 3
MAILS = 5


def add_mails(path: str, writer: int, rounds: int) -> None:
    os.setsid()
    for turn in range(rounds):
        while True:
            box = mailbox.mbox(path)
            try:
                box.lock()
                break
            except mailbox.ExternalClashError:
                box.close()
                time.sleep(0.005)
        for mail in range(MAILS):
            box.add(f"Subject: {writer} {turn} {mail}\n\ntext\n")
        box.close()


def main() -> None:
    rounds = int(sys.argv[1])
    paths = [directory + "/mbox" for directory in sys.argv[2:]]
    open(paths[0], "w").close()
    writers = [
        multiprocessing.Process(target=add_mails, args=(paths[i % len(paths)], i, rounds))
        for i in range(WRITERS)
    ]
    for writer in writers:
        writer.start()
    while any(writer.is_alive() for writer in writers):
        for path in paths:
            os.stat(path)
    assert not any(writer.exitcode for writer in writers)
    wanted = sorted(
        f"{w} {t} {m}" for w in range(WRITERS) for t in range(rounds) for m in range(MAILS)
    )
    for path in paths:
        seen = sorted(str(mail["Subject"]) for mail in mailbox.mbox(path))
        assert seen == wanted, f"{len(seen)} of {len(wanted)} mails in {path}"


if __name__ == "__main__":
    main()
