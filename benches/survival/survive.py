#!/usr/bin/env python3
"""Runs one real Redis or Valkey under a memory limit and one load, and says whether the kernel killed it.

    survive.py --server redis-server --limit 128Mi --load bgsave --rate 20000 -- --maxmemory 96mb

Needs Linux and the right to make a memory cgroup. Each server gets a new one without swap, which is removed afterwards.
A kill of the fork child counts, since on cgroup v2 the kubelet has the whole container killed with it.
So does thrashing at the limit: the kernel may drop and reload a server's code for minutes before it kills it.
The peak is anonymous memory, sampled: a killed server can show less than its limit.
Give no password, port or folder among the server's arguments. Cgroup v1 leaves socket buffers uncounted.
Exit code: 0 survived, 1 killed, 2 no verdict.
"""

from __future__ import annotations

import argparse
import contextlib
import itertools
import json
import os
import random
import re
import resource
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field
from pathlib import Path

MIB = 1 << 20
BATCH_BYTES = 128 << 10
# Reading all of a server's code from disk takes far fewer major page faults.
THRASHING_FAULTS = 5_000
SMALL = (100, 400)
LARGE = (10_000, 100_000)
Word = bytes | str | int


def bulk(word: Word) -> bytes:
    data = word if isinstance(word, bytes) else str(word).encode()
    return b"$%d\r\n%s\r\n" % (len(data), data)


def command(*words: Word) -> bytes:
    return b"*%d\r\n" % len(words) + b"".join(map(bulk, words))


def key(number: int) -> bytes:
    return b"key:%08d" % number


def send_signal(pids: Iterable[int], number: signal.Signals) -> None:
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, number)


class Cgroup:
    """A memory cgroup of version 1 or 2."""

    def __init__(self, parent: Path, limit: int) -> None:
        self.v2 = (parent / "cgroup.controllers").exists()
        self.path = Path(tempfile.mkdtemp(prefix="survive-", dir=parent))
        v1 = {"memory.limit_in_bytes": limit, "memory.swappiness": 0}
        try:
            for name, value in ({"memory.max": limit, "memory.swap.max": 0} if self.v2 else v1).items():
                (self.path / name).write_text(str(value))
        except OSError:
            self.path.rmdir()
            raise

    def counter(self, file: str, name: str) -> int:
        with open(f"{self.path}/{file}", "rb", buffering=0) as stream:
            words = stream.read(1 << 13).split()
        return int(words[words.index(name.encode()) + 1])

    def anonymous(self) -> int:
        return self.counter("memory.stat", "anon" if self.v2 else "rss")

    def is_dead(self) -> bool:
        kills = self.counter("memory.events" if self.v2 else "memory.oom_control", "oom_kill")
        return kills > 0 or self.counter("memory.stat", "pgmajfault") > THRASHING_FAULTS

    def pids(self) -> list[int]:
        return [int(pid) for pid in (self.path / "cgroup.procs").read_text().split()]

    def remove(self) -> None:
        while pids := self.pids():
            send_signal(pids, signal.SIGKILL)
            time.sleep(0.02)
        self.path.rmdir()


class Server:
    """A server in a cgroup of its own, on loopback, driven through a socket in its own folder."""

    def __init__(self, binary: str, arguments: list[str], cgroup: Cgroup, folder: Path) -> None:
        self.cgroup, self.folder = cgroup, folder
        self.peak = self.refused = 0
        with socket.create_server(("127.0.0.1", 0)) as unused:
            self.port: int = unused.getsockname()[1]
        (folder / "socket").unlink(missing_ok=True)
        own = ["--bind", "127.0.0.1", "--port", str(self.port), "--unixsocket", "socket", "--dir", str(folder)]
        enter = ["sh", "-c", 'echo $$ > "$0" && exec "$@"', str(cgroup.path / "cgroup.procs")]
        with (folder / "log").open("w") as log:
            self.process = subprocess.Popen([*enter, binary, *arguments, *own], cwd=folder, stdout=log, stderr=log)
        self.socket = socket.socket(socket.AF_UNIX)
        self.sampler = threading.Thread(target=self.sample, daemon=True)
        self.sampler.start()

    def sample(self) -> None:
        """Follows the peak, and ends the whole cgroup with its first process, as for a container."""
        while self.process.poll() is None and not self.cgroup.is_dead():
            self.peak = max(self.peak, self.cgroup.anonymous())
            time.sleep(0.05)
        send_signal(self.cgroup.pids(), signal.SIGKILL)

    def await_loaded(self) -> None:
        while self.socket.connect_ex(str(self.folder / "socket")):
            if self.process.poll() is not None:
                raise ConnectionError("the server ended: " + (self.folder / "log").read_text()[-300:])
            time.sleep(0.02)
        while self.number("loading"):
            time.sleep(0.05)

    def exchange(self, request: bytes) -> bytes:
        """Sends commands and returns their raw replies."""
        self.socket.sendall(request + command("ECHO", "end-of-batch"))
        replies = bytearray()
        while b"end-of-batch" not in replies[-24:] and not replies.endswith(b"dataset in memory\r\n"):
            if not (chunk := self.socket.recv(1 << 16)):
                raise ConnectionError("the server closed the connection")
            replies += chunk
        self.peak = max(self.peak, self.cgroup.anonymous())
        if self.cgroup.is_dead():
            raise ConnectionError("a process was killed")
        self.refused += replies.count(b"-OOM ")
        return bytes(replies)

    def call(self, *words: Word) -> bytes:
        return self.exchange(command(*words))

    def pipeline(self, commands: Iterable[bytes]) -> None:
        batch = bytearray()
        for one in commands:
            batch += one
            if len(batch) >= BATCH_BYTES:
                self.exchange(bytes(batch))
                batch.clear()
        self.exchange(bytes(batch))

    def info(self) -> dict[str, str]:
        while True:
            text = self.call("INFO", "memory", "persistence", "stats", "replication").decode()
            if fields := dict(re.findall(r"^(\w+):(.*)\r$", text, re.MULTILINE)):
                return fields
            time.sleep(0.05)

    def number(self, name: str) -> int:
        return int(self.info().get(name, 0))

    def saves(self) -> bool:
        return b"save\r\n$0\r\n" not in self.call("CONFIG", "GET", "save")

    def children(self) -> list[int]:
        return [pid for pid in self.cgroup.pids() if pid != self.process.pid]

    def stop(self) -> None:
        self.process.kill()
        self.sampler.join()
        self.process.wait()
        self.socket.close()


@dataclass
class Run:
    """What a load works with. `facts` are printed beside the verdict."""

    binary: str
    arguments: list[str]
    limit: int
    rate: int
    pause: float
    parent: Path
    random: random.Random
    cleanup: contextlib.ExitStack
    servers: list[Server] = field(default_factory=list)
    facts: dict[str, int | str] = field(default_factory=dict)

    def start(self, *more: str, folder: Path | None = None, limit: int | None = None) -> Server:
        folder = folder or Path(self.cleanup.enter_context(tempfile.TemporaryDirectory(prefix="survive-")))
        cgroup = Cgroup(self.parent, limit or self.limit)
        self.cleanup.callback(cgroup.remove)
        server = Server(self.binary, [*self.arguments, *more], cgroup, folder)
        self.cleanup.callback(server.stop)
        self.servers.append(server)
        server.await_loaded()
        if server.saves():  # The load decides when a save point is due, not the clock.
            server.call("CONFIG", "SET", "save", "86400 1")
        return server

    def client(self, server: Server) -> socket.socket:
        """A TCP client with the segment size of a Pod network: loopback would hide megabytes in the kernel."""
        client = self.cleanup.enter_context(socket.socket())
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 1400)
        client.connect(("127.0.0.1", server.port))
        return client

    def values(self, sizes: tuple[int, int]) -> list[bytes]:
        """Encoded values of sizes within these bounds."""
        return [bulk(self.random.randbytes(self.random.randint(*sizes) // 2).hex()) for _ in range(251)]

    def sets(self, numbers: Iterable[int], values: list[bytes]) -> Iterator[bytes]:
        """Writes the keys of these numbers, about 16 KB to a command."""
        each = max(1, 16_000 * len(values) // sum(map(len, values)))
        remaining = iter(numbers)
        while chunk := list(itertools.islice(remaining, each)):
            chosen = self.random.choices(values, k=len(chunk))
            pairs = [b"$12\r\nkey:%08d\r\n%s" % pair for pair in zip(chunk, chosen, strict=True)]
            yield b"*%d\r\n$4\r\nMSET\r\n" % (2 * len(chunk) + 1) + b"".join(pairs)

    def overwrites(self, keys: int, count: int, values: list[bytes]) -> Iterator[bytes]:
        return self.sets((self.random.randrange(keys) for _ in range(count)), values)

    def fill(self, server: Server, values: list[bytes], first: int = 0, target: int = 0) -> int:
        """Adds keys up to 96% of maxmemory, or of 75% of the limit if there is none. Returns the next key's number."""
        target = target or int(0.96 * (server.number("maxmemory") or 0.75 * self.limit))
        each = sum(map(len, values)) // len(values) + 100
        while (room := target - server.number("used_memory")) > 0:
            count = max(room // 2, BATCH_BYTES) // each + 1
            server.pipeline(self.sets(range(first, first + count), values))
            first += count
        self.facts["data_mib"] = target // MIB
        return first

    def write_while(self, busy: Callable[[], bool], workers: Callable[[], list[int]], write: Callable[[int], None]) -> None:
        """Writes `rate` times for each CPU second of the workers, so that a crowded machine acts like an idle one."""
        seconds: dict[int, float] = {}
        written = 0
        while busy():
            time.sleep(0.01)
            pids = workers()
            send_signal(pids, signal.SIGSTOP)
            for pid in pids:
                with contextlib.suppress(OSError):
                    seconds[pid] = int(Path(f"/proc/{pid}/schedstat").read_text().split()[0]) / 1e9
            due = int(self.rate * sum(seconds.values())) - written
            self.facts["writes_meanwhile"] = written = written + due
            write(due)
            send_signal(pids, signal.SIGCONT)


def grow(run: Run, sizes: tuple[int, int], limits: float) -> None:
    count = int(limits * run.limit / (sum(sizes) / 2 + 80))
    run.start().pipeline(run.sets(range(count), run.values(sizes)))


def fill_small(run: Run) -> None:
    """New keys of 100 to 400 bytes, 1.2 times the limit in all."""
    grow(run, SMALL, 1.2)


def fill_large(run: Run) -> None:
    """New keys of 10 to 100 KB, three times the limit in all."""
    grow(run, LARGE, 3)


def snapshot(run: Run, start: str, flag: str, is_on: Callable[[Server], bool]) -> None:
    server, values = run.start(), run.values(SMALL)
    server.call("CONFIG", "SET", "auto-aof-rewrite-percentage", 0)
    keys = run.fill(server, values)
    if not is_on(server):
        run.facts["forks"] = 0
        return
    server.call(start)
    run.write_while(
        lambda: bool(server.number(flag)), server.children, lambda n: server.pipeline(run.overwrites(keys, n, values))
    )


def bgsave(run: Run) -> None:
    """A nearly full server saves once if it has save points, while small keys are overwritten at --rate."""
    snapshot(run, "BGSAVE", "rdb_bgsave_in_progress", Server.saves)


def aof_rewrite(run: Run) -> None:
    """The same with a rewrite of the append-only file, if it has one."""
    snapshot(run, "BGREWRITEAOF", "aof_rewrite_in_progress", lambda server: bool(server.number("aof_enabled")))


def attach(run: Run, master: Server) -> Server:
    master.call("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    return run.start("--replicaof", "127.0.0.1", str(master.port))


def full_sync(run: Run) -> None:
    """A replica with the same limit joins a nearly full master, while small keys are overwritten at --rate."""
    master, values = run.start(), run.values(SMALL)
    keys = run.fill(master, values)
    replica = attach(run, master)

    def syncing() -> bool:
        run.facts["full_syncs"] = tries = master.number("sync_full")
        return tries < 3 and replica.info()["master_link_status"] != "up"

    run.write_while(
        syncing,
        lambda: [*master.children(), replica.process.pid],
        lambda n: master.pipeline(run.overwrites(keys, n, values)),
    )


def replica_stall(run: Run) -> None:
    """A replica hears nothing while its master takes 100 MB of writes: 20 s at 5 MB/s, within repl-timeout."""
    master, values = run.start(), run.values((8_000, 10_000))
    replica = attach(run, master)
    while "state=online" not in master.info().get("slave0", "") or replica.info()["master_link_status"] != "up":
        time.sleep(0.05)
    keys = 0
    target = int(0.96 * (master.number("maxmemory") or 0.75 * run.limit))
    while master.number("used_memory") < target:
        master.pipeline(run.sets(range(keys, keys + 50), values))
        master.call("WAIT", 1, 0)
        keys += 50
    run.facts["data_mib"] = target // MIB
    send_signal([replica.process.pid], signal.SIGSTOP)
    master.pipeline(run.overwrites(keys, 11_000, values))
    run.facts["replicas_left"] = master.number("connected_slaves")


def slow_subscriber(run: Run) -> None:
    """One subscriber of a nearly full server stops reading, and 50 MB are published."""
    server = run.start()
    run.fill(server, run.values(SMALL))
    subscriber = run.client(server)
    subscriber.sendall(command("SUBSCRIBE", "events"))
    subscriber.recv(100)
    server.pipeline([command("PUBLISH", "events", b"e" * 2_000)] * 25_000)


def read_until_closed(client: socket.socket) -> bytes:
    replies = bytearray()
    with contextlib.suppress(ConnectionResetError):
        while chunk := client.recv(1 << 20):
            replies += chunk
    return bytes(replies)


def pipelines(run: Run) -> None:
    """Fifty clients of a nearly full server each ask for 200 values of 5 KB, and read only when all have asked."""
    server = run.start()
    keys = run.fill(server, run.values((4_000, 6_000)))
    clients = [run.client(server) for _ in range(50)]
    for client in clients:
        client.sendall(b"".join(command("GET", key(run.random.randrange(keys))) for _ in range(200)) + command("QUIT"))
        server.call("PING")
    for client in clients:
        read_until_closed(client)


def blocked_workers(run: Run) -> None:
    """Three times, one transaction brings a job of 1 MB for each worker that waits in BRPOP: 24 workers in 128Mi."""
    server, job = run.start(), run.random.randbytes(1_000_000)
    count = 24 * run.limit // (128 * MIB)
    run.facts["delivered"] = delivered = 0
    for _ in range(3):
        workers = [run.client(server) for _ in range(count)]
        for worker in workers:
            worker.sendall(command("BRPOP", "jobs", 0) + command("QUIT"))
        while b"blocked_clients:%d\r" % count not in server.call("INFO", "clients"):
            time.sleep(0.01)
        server.exchange(command("MULTI") + command("LPUSH", "jobs", job) * count + command("EXEC"))
        delivered += sum(job in read_until_closed(worker) for worker in workers)
        run.facts["delivered"] = delivered


def stream_read(run: Run) -> None:
    """One XREADGROUP with NOACK reads a whole stream of small events: 384,000 of them in 128Mi."""
    server = run.start()
    server.call("XGROUP", "CREATE", "events", "readers", 0, "MKSTREAM")
    fields = ("kind", "page-view", "path", "/cart", "status", "200", "user")
    server.pipeline(command("XADD", "events", "*", *fields, user) for user in range(3_000 * run.limit // MIB))
    reader = run.client(server)
    reader.sendall(command("XREADGROUP", "GROUP", "readers", "one", "NOACK", "STREAMS", "events", ">") + command("QUIT"))
    run.facts["delivered"] = read_until_closed(reader).count(b"page-view")


def queue(run: Run) -> None:
    """The consumers of a list and of a stream are away, and 1.5 times the limit arrives in jobs of 1 KB."""
    server, jobs = run.start(), [b"j" * size for size in range(500, 1_501, 10)]
    pushes = [command("LPUSH", "list", job) for job in jobs] + [command("XADD", "stream", "*", "job", job) for job in jobs]
    count = int(1.5 * run.limit / 1_000)
    server.pipeline(run.random.choices(pushes, k=count))
    lengths = re.findall(rb":(\d+)", server.exchange(command("LLEN", "list") + command("XLEN", "stream")))
    run.facts["accepted_jobs_lost"] = count - server.refused - sum(map(int, lengths))


def refill(run: Run) -> None:
    """Half of the small keys are deleted and values of 2 to 4 KB take their room, in ten steps of --pause seconds."""
    server, larger = run.start(), run.values((2_000, 4_000))
    keys = following = run.fill(server, run.values(SMALL))
    doomed = run.random.sample(range(keys), keys // 2)
    for step in range(10):
        numbers = doomed[step::10]
        server.pipeline(command("DEL", *map(key, numbers[at : at + 100])) for at in range(0, len(numbers), 100))
        time.sleep(run.pause)
        following = run.fill(server, larger, following)


def restart(run: Run) -> None:
    """The server starts from the dump of a nearly full server that had twice its limit and twice its maxmemory."""
    before = run.start(limit=4 * run.limit)
    doubled = 2 * (before.number("maxmemory") or int(0.75 * run.limit))
    before.call("CONFIG", "SET", "maxmemory", doubled, "rdbcompression", "no")
    run.fill(before, run.values((1_000, 3_000)))
    before.call("SAVE")
    before.stop()
    run.servers.clear()
    run.start(folder=before.folder).call("SET", "first", "write")


Load = Callable[[Run], None]
LOADS: list[Load] = [
    fill_small, fill_large, bgsave, aof_rewrite, full_sync, replica_stall,
    slow_subscriber, pipelines, blocked_workers, stream_read, queue, refill, restart,
]  # fmt: skip


def quantity(text: str) -> int:
    if not (match := re.fullmatch(r"([1-9]\d*)(Mi|Gi)", text)):
        raise argparse.ArgumentTypeError("give a size such as 128Mi")
    return int(match[1]) * (MIB if match[2] == "Mi" else 1024 * MIB)


def own_cgroup() -> Path:
    paths = dict(line.split(":", 2)[1:] for line in Path("/proc/self/cgroup").read_text().splitlines())
    return Path("/sys/fs/cgroup" + ("/memory" + paths["memory"] if "memory" in paths else paths[""]))


def give_up(number: int, _frame: object) -> None:
    raise TimeoutError(f"stopped by {signal.Signals(number).name}")


def judge(run: Run, load: Load) -> dict[str, int | str]:
    verdict = "survived"
    try:
        load(run)
        info = run.servers[0].info()
        for name in ("evicted_keys", "evicted_clients", "client_output_buffer_limit_disconnections"):
            if int(info.get(name, 0)):
                run.facts[name] = int(info[name])
    except OSError as error:
        verdict, run.facts["error"] = "no-verdict", str(error)
    signal.alarm(0)
    for role, server in zip(("server", "replica"), run.servers, strict=False):
        if server.cgroup.is_dead():
            run.facts.pop("error", None)
            verdict, run.facts["victim"] = "killed", role
    if run.servers and run.servers[0].refused:
        run.facts["refused_commands"] = run.servers[0].refused
    peak = max((server.peak for server in run.servers), default=0)
    return {"verdict": verdict, "peak_mib": round(peak / MIB), "limit_mib": run.limit // MIB, **run.facts}


def main(loads: list[Load]) -> int:
    named = {load.__name__.replace("_", "-"): load for load in loads}
    epilog = "loads:\n" + "\n".join(f"  {name:16} {load.__doc__}" for name, load in named.items())
    parser = argparse.ArgumentParser(description=__doc__, epilog=epilog, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("--server", default="redis-server", help="the server's binary, version 7 or later")
    parser.add_argument("--limit", type=quantity, required=True, help="the container's memory limit, such as 128Mi")
    parser.add_argument("--load", choices=named, required=True, metavar="LOAD")
    parser.add_argument("--rate", type=int, default=5_000, help="writes a second during a fork (5000)")
    parser.add_argument("--pause", type=float, default=0, help="seconds between the steps of refill (0)")
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--timeout", type=int, default=180, help="seconds until it gives up (180)")
    parser.add_argument("--cgroup", type=Path, help="where to make cgroups (below its own); on v2 a delegated, empty one")
    parser.add_argument("--json", action="store_true")
    parser.add_argument("arguments", nargs="*", help="the server's arguments, after --")
    options = parser.parse_args()
    binary = os.path.abspath(options.server) if os.sep in options.server else options.server
    for number in (signal.SIGALRM, signal.SIGTERM):
        signal.signal(number, give_up)
    signal.alarm(options.timeout)
    with contextlib.ExitStack() as cleanup:
        parent, seeded = options.cgroup or own_cgroup(), random.Random(options.seed)
        run = Run(binary, options.arguments, options.limit, options.rate, options.pause, parent, seeded, cleanup)
        result = judge(run, named[options.load])
    usages = map(resource.getrusage, (resource.RUSAGE_SELF, resource.RUSAGE_CHILDREN))
    result["cpu_ms"] = round(1000 * sum(usage.ru_utime + usage.ru_stime for usage in usages))
    words = (f"{name}={value}" for name, value in result.items() if name != "verdict")
    print(json.dumps(result) if options.json else " ".join([str(result["verdict"]), *words]))
    return {"survived": 0, "killed": 1}.get(str(result["verdict"]), 2)


if __name__ == "__main__":
    sys.exit(main(LOADS))
