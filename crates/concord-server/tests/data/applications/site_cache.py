"""Django: its cache, and sessions in the cache."""

import os
from importlib import import_module

import django
from django.conf import settings

settings.configure(
    CACHES={"default": {"BACKEND": "django.core.cache.backends.redis.RedisCache", "LOCATION": os.environ["URL"]}},
    SESSION_ENGINE="django.contrib.sessions.backends.cache",
    INSTALLED_APPS=["django.contrib.sessions"],
)
django.setup()
from django.core.cache import cache

cache.set("page", {"title": "home"}, 30)
assert cache.get("page") == {"title": "home"}
cache.set("visits", 1)
assert cache.incr("visits", 4) == 5 and cache.add("visits", 1) is False and cache.touch("visits", 9)
cache.set_many({"a": 1, "b": 2}, timeout=5)
assert cache.get_many(["a", "b"]) == {"a": 1, "b": 2}
cache.delete_many(["a", "b"])
assert cache.get("a") is None

store = import_module(settings.SESSION_ENGINE).SessionStore
session = store()
session["user"] = 3
session.save()
assert store(session.session_key)["user"] == 3
session.flush()
assert "user" not in store(session.session_key)
