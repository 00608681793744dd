"""renames.py ROUNDS DIR DIR1 DIR2: the same directory on members. In each round a file is made in DIR, and the two others rename it to the same
name at the same moment; one of them has to find that it is gone. Status 1: both succeeded, or neither did."""
import os
import sys
import threading

rounds, source, dirs = int(sys.argv[1]), sys.argv[2], sys.argv[3:5]
wrong = 0


def move(directory, start, done):
    start.wait()
    try:
        os.rename(directory + "/a", directory + "/b")
        done.append(directory)
    except FileNotFoundError:
        pass


for n in range(rounds):
    with open(source + "/a", "w") as f:
        f.write(str(n))
    start, done = threading.Barrier(2), []
    threads = [threading.Thread(target=move, args=(d, start, done)) for d in dirs]
    for t in threads:
        t.start()
    for t in threads:
        t.join()
    wrong += len(done) != 1
    os.unlink(source + "/b")
print(f"{wrong} of {rounds} rounds went wrong")
sys.exit(wrong > 0)
