"""A failed read is taken back, whatever fields the reader has."""

import random
from contextlib import suppress

from attrs import Factory, define

from gangsched.manifests.reading.undo import UndoLog


@define
class Reader:
    count: int = 0
    table: dict = Factory(dict)
    seen: list = Factory(list)


def test_nested_blocks_restore_every_field_and_the_order_of_each_dict():
    rng, log, reader, facts = random.Random(0), UndoLog(), Reader(), {}

    def edit(depth):
        for _ in range(rng.randrange(6)):
            table, key = rng.choice((reader.table, facts.setdefault(rng.randrange(3), {}))), rng.randrange(6)
            reader.count += 1
            reader.seen[:1] = [key]
            writes = [("update", {key: reader.count}), ("setdefault", key, 0), ("pop", key, None)]
            method, *arguments = rng.choice([*writes * 4, ("clear",)])
            getattr(table, method)(*arguments)
            if depth and rng.random() < 0.5:
                before, fails = repr((reader, facts)), rng.random() < 0.5
                with suppress(ValueError), log.reverting([reader], facts):
                    edit(depth - 1)
                    if fails:
                        raise ValueError
                assert not fails or repr((reader, facts)) == before

    for _ in range(60):
        edit(2)


def test_a_block_logs_only_its_own_writes_and_copies_no_table_twice():
    log, reader = UndoLog(), Reader(table=dict.fromkeys(range(100)))
    with log.reverting([reader], {}):
        table = reader.table
        table[0] = 1
    with log.reverting([reader], {}):
        del reader.table[5]
        assert reader.table is table
        assert len(log.writes) == 1
