"""Whether a member's loop stands still, as a client sees it that asks again and again."""

import os
import subprocess

from expect import now

INTERVAL_MSEC = 2


class Pulse:
    """Asks a member all the time; knows the longest wait."""

    def __init__(self, lab, store, port=4001):
        self.path = os.path.join(lab.dir, "pulse-%s-%d" % (store.name, now() * 1000))
        with open(self.path, "w", encoding="ascii") as file:
            self.process = subprocess.Popen([os.path.join(lab.build, "bench", "kv-pulse"), str(INTERVAL_MSEC),
                                             "%s:%d" % (store.address, port)], stdout=file)
        self.begun = now()

    def stop(self):
        """(n, longest, waits over 10 ms): milliseconds; how long after the beginning each began."""
        self.process.terminate()
        self.process.wait()
        with open(self.path, encoding="ascii") as file:
            answers = [(int(sent) / 1e6 - self.begun, int(took) / 1e3)
                       for sent, took in (line.split() for line in file if line.endswith("\n"))]
        if not answers:
            raise AssertionError("no answer at all")
        return len(answers), max(took for _, took in answers), [a for a in answers if a[1] > 10]
