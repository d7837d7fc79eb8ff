from harness.labs import shared_lab
from tlslab import TlsLab


@shared_lab
def lab(build):
    """Three members that require TLS, with certificates of the cluster's own CA."""
    with TlsLab(build) as lab:
        lab.start()
        yield lab
