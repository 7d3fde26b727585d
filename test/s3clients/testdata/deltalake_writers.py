"""Appends concurrently to a Delta table. The arguments are a bucket and gateways. TestAppDeltaLake runs this script."""
import multiprocessing
import sys
from concurrent.futures import ProcessPoolExecutor
from threading import Barrier

import deltalake
import pyarrow as pa

TABLE, GATEWAYS = f"s3://{sys.argv[1]}/events", sys.argv[2:]
WRITERS, ROUNDS, ROWS = 4, 10, 100


def options(writer: int) -> dict[str, str]:
    return {"AWS_ENDPOINT_URL": "http://" + GATEWAYS[writer % len(GATEWAYS)]}


def rows(batch: int) -> pa.Table:
    ids = range(batch * ROWS, (batch + 1) * ROWS)
    return pa.table({"id": ids, "note": [f"row {i}" for i in ids]})


def append(writer: int, barrier: Barrier) -> None:
    for turn in range(ROUNDS):
        table = deltalake.DeltaTable(TABLE, storage_options=options(writer))
        # All writers have read the same version, so they compete for the next log entry.
        barrier.wait(timeout=120)
        deltalake.write_deltalake(table, rows(1 + turn * WRITERS + writer), mode="append")
        barrier.wait(timeout=120)


def check(batches: int, version: int | None = None) -> None:
    table = deltalake.DeltaTable(TABLE, version=version, storage_options=options(0))
    got = table.to_pyarrow_table().sort_by("id")
    want = pa.concat_tables(rows(batch) for batch in range(batches))
    assert got.to_pydict() == want.to_pydict(), f"version {table.version()} has {len(got)} rows, want {len(want)}"


def main() -> None:
    print("deltalake", deltalake.__version__)
    deltalake.write_deltalake(TABLE, rows(0), storage_options=options(0))
    context = multiprocessing.get_context("spawn")  # The threads of deltalake do not survive a fork.
    with context.Manager() as manager, ProcessPoolExecutor(WRITERS, context) as pool:
        list(pool.map(append, range(WRITERS), [manager.Barrier(WRITERS)] * WRITERS))

    commits = WRITERS * ROUNDS
    table = deltalake.DeltaTable(TABLE, storage_options=options(0))
    assert table.version() == commits, f"the table has version {table.version()} after {commits} commits"
    check(1 + commits)
    check(1 + WRITERS, version=WRITERS)

    table.optimize.compact()
    table.create_checkpoint()
    removed = table.vacuum(retention_hours=0, enforce_retention_duration=False, dry_run=False)
    assert len(removed) == 1 + commits, f"vacuum removed {len(removed)} files"
    check(1 + commits)


if __name__ == "__main__":
    main()
