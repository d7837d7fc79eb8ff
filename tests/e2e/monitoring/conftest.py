from harness.labs import shared_lab
from monitoring.watched import WatchedLab


@shared_lab(on_disk=True)
def lab(build):
    with WatchedLab(build) as lab:
        yield lab.start_pair()
