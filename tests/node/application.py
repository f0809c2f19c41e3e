"""The application of the rehearsals: redis-py, with the address and the password of its environment.

It sets numbered keys, and lists those that were acknowledged in /ledger/acknowledged. Other files in that folder steer it:

stop    pauses the writes, which the file `stopped` confirms
count   asks how many of those keys are there, and how many there should be
drain   asks it to remove them, as the workers of a queue do

The answer to a request is the file `answer`.
"""

import itertools
import os
import signal
import sys
import time
import uuid
from pathlib import Path
from typing import Any

import redis

LEDGER = Path("/ledger")
ACKNOWLEDGED = LEDGER / "acknowledged"
# The first keys fill the server, without a pause between them.
FILL = 500


def connect() -> Any:
    timeouts = {"socket_timeout": 5, "socket_connect_timeout": 2}
    if "REDIS_SENTINELS" in os.environ:
        host, port = os.environ["REDIS_SENTINELS"].split(":")
        password = os.environ.get("REDIS_PASSWORD")
        name = os.environ.get("REDIS_MASTER_NAME", "main")
        return redis.Sentinel([(host, int(port))], **timeouts).master_for(name, password=password)
    client = redis.RedisCluster if "REDIS_CLUSTER" in os.environ else redis.Redis
    return client.from_url(os.environ["REDIS_URL"], **timeouts)


def count() -> str:
    keys = ACKNOWLEDGED.read_text().split()
    pipeline = connect().pipeline(transaction=False)
    for key in keys:
        pipeline.get(key)
    found = sum(value == key.encode() for key, value in zip(keys, pipeline.execute(), strict=True))
    return f"{found} {len(keys)}"


def drain() -> str:
    connect().delete(*ACKNOWLEDGED.read_text().split())
    ACKNOWLEDGED.write_text("")
    return "drained"


def answer_requests() -> None:
    for name, answer in [("count", count), ("drain", drain)]:
        if (LEDGER / name).exists():
            (LEDGER / name).write_text(answer())
            (LEDGER / name).rename(LEDGER / "answer")


def main() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit())
    prefix = uuid.uuid4().hex[:8]
    client = None
    written = 0
    for number in itertools.count():
        key = f"{prefix}-{number}"
        try:
            answer_requests()
            if (LEDGER / "stop").exists():
                client = None
                (LEDGER / "stopped").touch()
                time.sleep(0.2)
                continue
            client = client or connect()
            client.set(key, key)
        except Exception as error:  # noqa: BLE001 - the cluster client raises many kinds
            (LEDGER / "error").write_text(repr(error))
            client = None
            time.sleep(0.5)
            continue
        with ACKNOWLEDGED.open("a") as ledger:
            ledger.write(f"{key}\n")
        written += 1
        time.sleep(0.1 if written > FILL else 0)


if __name__ == "__main__":
    main()
