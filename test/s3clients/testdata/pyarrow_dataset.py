"""Writes and reads Parquet files. The arguments are a bucket and an endpoint. TestAppPyArrow runs this script."""
import random
import sys

import pyarrow as pa
import pyarrow.dataset as ds
import pyarrow.parquet as pq
from pyarrow.fs import FileSelector, FileType, S3FileSystem

BUCKET, ENDPOINT = sys.argv[1:]
ROWS = 24_000


def large_file(s3: S3FileSystem, table: pa.Table) -> None:
    path = f"{BUCKET}/large.parquet"
    pq.write_table(table, path, filesystem=s3, row_group_size=1000)
    assert pq.read_table(path, filesystem=s3).equals(table)
    # A filter reads only the byte ranges of the matching row groups.
    assert pq.read_table(path, filesystem=s3, filters=ds.field("id") >= 22_500).equals(table.slice(22_500))


def partitioned(s3: S3FileSystem, table: pa.Table) -> None:
    path = f"{BUCKET}/dataset"
    for part in (table, table.slice(0, 300)):  # The second write replaces the files of the first.
        ds.write_dataset(part, path, filesystem=s3, format="parquet", partitioning=["city"], partitioning_flavor="hive",
                         max_rows_per_file=2000, max_rows_per_group=2000, existing_data_behavior="delete_matching")
        got = ds.dataset(path, filesystem=s3, partitioning="hive").to_table()
        assert got.select(table.column_names).sort_by("id").equals(part)
    s3.delete_dir(path)
    assert s3.get_file_info(path).type == FileType.NotFound
    assert [f.base_name for f in s3.get_file_info(FileSelector(BUCKET, recursive=True))] == ["large.parquet"]


def main() -> None:
    print("pyarrow", pa.__version__)
    s3 = S3FileSystem(endpoint_override=ENDPOINT, region="us-east-1")
    source = random.Random(1)
    table = pa.table({
        "id": range(ROWS),
        "city": ["Oslo", "São Paulo", "a+b/c"] * (ROWS // 3),
        "payload": [source.randbytes(1000) for _ in range(ROWS)],
    })
    large_file(s3, table)
    partitioned(s3, table)


if __name__ == "__main__":
    main()
