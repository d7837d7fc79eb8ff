"""The checker of histories tells right from wrong."""

from expect import check
from store.linear import ANY, Op, linearizable


def op(kind, called, ended, value=None, old=None, code=0, found=ANY):
    return Op(kind, value, old, called, ended, code, found)


def test_the_checker_knows_right_from_wrong():
    write = [op("set", 0, 1, "a", found=None), op("set", 2, 3, "b", found="a")]
    right = [
        write + [op("read", 4, 5, found="b")],
        [op("set", 0, 3, "a"), op("set", 1, 2, "b"), op("read", 4, 5, found="a")],
        write + [op("set", 2, None, "c"), op("read", 4, 5, found="b"), op("read", 6, 7, found="c")],
        write + [op("swap", 4, None, "c", "b"), op("swap", 5, 6, "d", "b", 101, "c")],
        write + [op("delete", 4, None), op("read", 5, 6, found="b"), op("create", 7, 8, "e", found=None)],
        [op("create", 0, 4, "a"), op("create", 1, 3, "b", code=105), op("read", 2, 5, found="a")],
    ]
    wrong = [
        write + [op("read", 4, 5, found="a")],  # old
        write + [op("read", 4, 5, code=100, found=None)],  # lost
        write + [op("read", 2, 5, found="b"), op("read", 6, 7, found="a")],  # back in time
        write + [op("set", 2, None, "c"), op("read", 4, 5, found="c"), op("read", 6, 7, found="b")],
        write + [op("swap", 4, 5, "c", "b"), op("swap", 4, 5, "d", "b")],  # both won
        [op("set", 0, 1, "a"), op("set", 2, 3, "b"), op("read", 4, 5, found="a"), op("read", 6, 7, found="b")],
        [op("create", 0, 1, "a"), op("create", 2, 3, "b")],
        [op("set", 0, 1, "a"), op("set", 2, 3, "c"), op("read", 4, 5, found="z")],  # never written
        [op("set", 4, None, "a"), op("read", 0, 1, found="a")],  # before it was sent
        # Many with unknown outcome are decided all the same.
        write + [op("set", 4, None, "u%d" % i) for i in range(40)] + [op("read", 5, 6, found="z")],
    ]
    for history in right:
        check(linearizable(history), history)
    for history in wrong:
        check(not linearizable(history), history)
