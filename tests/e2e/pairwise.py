"""Combinations of settings that cover every pair of their values.

A setting is a tuple of alternatives to its default."""

import itertools
import random

Setting = tuple[str, ...]
DRAWS_MAX = 2000  # for one column; then the table gets another row


def draw_column(values: Setting, n_rows: int, others: list[Setting], chance: random.Random) -> Setting | None:
    """One of @values for each row, such that each of them meets each value of the other columns."""
    first, *rest = itertools.islice(itertools.cycle(values), n_rows)
    for _ in range(DRAWS_MAX):
        column = (first, *chance.sample(rest, len(rest)))
        if all(len(set(zip(column, other))) == len(values) * len(set(other)) for other in others):
            return column
    return None


def combinations(settings: list[Setting], seed: int, n_rows: int = 13) -> list[list[str]]:
    """Any two settings meet in each pair of their values, defaults included. The first row changes them all."""
    chance = random.Random(seed)
    columns: list[Setting] = []
    for setting in sorted(settings, key=len, reverse=True):
        column = draw_column((*setting, ""), n_rows, columns, chance)
        if not column:
            return combinations(settings, seed, n_rows + 1)
        columns.append(column)
    return [[value for value in row if value] for row in zip(*columns)]
