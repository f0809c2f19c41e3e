# mypy: disable-error-code="import-not-found"
"""Writes pages into Django's cache, and prints whether each was accepted."""

import os

from django.conf import settings
from django.core.cache import cache
from redis.exceptions import OutOfMemoryError

PAGE_BYTES = 32 << 10

location = f"redis://127.0.0.1:{os.environ['REDIS_PORT']}"
settings.configure(CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": location}})
for number in range(int(os.environ["OFFERED_BYTES"]) // PAGE_BYTES):
    try:
        cache.set(f"page:{number}", os.urandom(PAGE_BYTES), timeout=3600)
        print("ok", number)
    except OutOfMemoryError:
        print("refused")
