# mypy: disable-error-code="import-not-found"
"""A Celery producer or worker: celery_jobs.py produce|work. Prints the id of each task that is accepted, or done."""

import os
import sys
import uuid

from celery import Celery
from kombu.exceptions import OperationalError

JOB_BYTES = 32 << 10


def report(job_id: str, _payload: str) -> None:
    print("ok", job_id, file=sys.__stdout__, flush=True)


app = Celery("jobs", broker=f"redis://127.0.0.1:{os.environ['REDIS_PORT']}")
task = app.task(report, name="report")


def produce() -> None:
    for _ in range(int(os.environ["OFFERED_BYTES"]) // JOB_BYTES):
        job_id = str(uuid.uuid4())
        try:
            task.delay(job_id, os.urandom(JOB_BYTES // 2).hex())
        except OperationalError as error:
            if "maxmemory" not in str(error):
                raise
            print("refused")
            return
        print("ok", job_id)


if sys.argv[1] == "produce":
    produce()
else:
    app.worker_main(["worker", "--pool", "solo"])
