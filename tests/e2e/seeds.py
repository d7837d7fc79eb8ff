"""Prepared data directories, which labs copy and adopt: creating a database takes longer than many a test.

The real agent makes each seed, once in each test process. Outside of pytest's sandboxes there are none."""

import contextlib
import tempfile

from expect import run


class Seeds:
    def __init__(self):
        self.folder = None
        self.paths = {}
        self.is_on_offer = False

    @contextlib.contextmanager
    def kept(self):
        with tempfile.TemporaryDirectory(prefix="failoverd-seeds-") as self.folder:
            yield

    @contextlib.contextmanager
    def offered(self):
        """Only the first cluster of a test gets a seed, so that a second one has another system identifier."""
        self.is_on_offer = bool(self.folder)
        try:
            yield
        finally:
            self.is_on_offer = False

    def path(self, world, *arguments):
        """The seed that a world(*arguments) makes."""
        if (world, arguments) not in self.paths:
            with contextlib.closing(world(*arguments)) as made:
                self.paths[world, arguments] = copy(made.make_seed(), tempfile.mkdtemp(dir=self.folder))
        return self.paths[world, arguments]

    def sow(self, data_dir, world, *arguments):
        """Returns whether a seed was on offer, and is now in @data_dir."""
        was_on_offer, self.is_on_offer = self.is_on_offer, False
        return was_on_offer and bool(copy(self.path(world, *arguments), data_dir))


def copy(source, target):
    run("cp", "-aT", "--sparse=always", source, target)
    run("find", target, "-exec", "sync", "{}", "+")  # a test may cut the power of that disk
    return target


SEEDS = Seeds()
