"""Prints the revenue per day. PyIceberg reads the table, and Arrow adds it up."""

import os
from datetime import date
from typing import Any

from pyiceberg.catalog import load_catalog  # type: ignore


def read_payments() -> Any:
    """The table's current snapshot, as an Arrow table."""
    settings = {
        "type": "sql",
        "uri": "sqlite:///" + os.environ["CAIRN_CATALOG"],
        "s3.region": "us-east-1",
        "s3.endpoint": os.environ["CAIRN_S3_ENDPOINT"],
        "s3.access-key-id": os.environ["CAIRN_S3_KEY_ID"],
        "s3.secret-access-key": os.environ["CAIRN_S3_SECRET"],
    }
    return load_catalog("iceberg", **settings).load_table("shop.payments").scan().to_arrow()


def cents_per_day(payments: Any) -> dict[date, int]:
    """Days are in UTC."""
    days = payments.append_column("day", payments["charged_at"].cast("date32"))
    sums = days.group_by("day").aggregate([("cents", "sum")]).sort_by("day")
    return {row["day"]: row["cents_sum"] for row in sums.to_pylist()}


def print_revenue(revenue: dict[date, int]) -> None:
    print(f"{'DAY':10}{'REVENUE':>14}")
    for day, cents in revenue.items():
        print(f"{day}{cents / 100:14,.2f}")


if __name__ == "__main__":
    print_revenue(cents_per_day(read_payments()))
