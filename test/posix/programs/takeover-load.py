"""Programs that must not notice a takeover. usage: takeover-load.py DIRECTORY OTHER

OTHER shows DIRECTORY through another mount. Each line of input is answered with the longest call
since the last line, in milliseconds. The line `rounds` first waits for a round of every load. At the
end of the input, the loads stop, and are judged in OTHER.
"""
import concurrent.futures, fcntl, glob, hashlib, mmap, multiprocessing, os, shutil, signal, sqlite3, subprocess, sys, tempfile, time

HERE, OTHER = sys.argv[1:]
PACE = float(os.environ.get("PACE", 1))
NOBODY = dict(user=65534, group=65534, extra_groups=[], cwd="/")
PG = max(glob.glob("/usr/lib/postgresql/*/bin"))
processes = multiprocessing.get_context("fork")
stop = processes.Event()
longest = processes.Value("d", 0)


def run(*command, **more):
    done = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, text=True, **more)
    assert done.returncode == 0, (command, done.stdout, done.stderr)
    return done.stdout


def content(seed, size):
    return hashlib.shake_128(str(seed).encode()).digest(size)


def read(path):
    with open(path, "rb") as file:
        return file.read()


def appender(rounds):
    fd = os.open(f"{HERE}/log", os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for n in rounds(0.002):
        began = time.monotonic()
        os.write(fd, b"%d\n" % n)
        with longest.get_lock():
            longest.value = max(longest.value, time.monotonic() - began)
    os.close(fd)
    lines = read(f"{OTHER}/log").split()
    assert lines == [b"%d" % i for i in range(n + 1)], f"{len(lines)} lines after {n + 1} appends"


def large_files(rounds):
    """They make the intent log ask for room. Each is read back after it has lost its name."""
    size, old = 1_500_000, None
    for n in rounds(0.2):
        new = open(f"{HERE}/large.new", "x+b", buffering=0)
        assert new.write(content(n, size)) == size
        os.rename(f"{HERE}/large.new", f"{HERE}/large")
        if old:
            os.posix_fadvise(old.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            assert os.pread(old.fileno(), size + 1, 0) == content(n - 1, size)
            old.close()
        old = new
    old.close()
    assert read(f"{OTHER}/large") == content(n, size)


def mapped(rounds):
    model = bytearray(1 << 20)
    with open(f"{HERE}/map", "x+b") as file:
        file.truncate(len(model))
        with mmap.mmap(file.fileno(), 0) as pages:
            for n in rounds(0.01):
                at = n * 40_961 % (len(model) - 100)
                pages[at : at + 100] = model[at : at + 100] = content(n, 100)
                if n % 20 == 0:
                    pages.flush()
                    assert pages[:] == model
            pages.flush()
    assert read(f"{OTHER}/map") == model


def reader(rounds):
    """Another mount changes cached pages. So some kills fall into a notice to the kernel."""
    size = 300_000
    theirs = os.open(f"{OTHER}/both/pages", os.O_WRONLY | os.O_CREAT)
    ours = os.open(f"{HERE}/both/pages", os.O_RDONLY)
    for n in rounds(0.1):
        os.pwrite(theirs, content(n, size), 0)
        os.fsync(theirs)
        with open(f"{HERE}/both/pages", "rb") as again:
            assert again.read() == os.pread(ours, size, 0) == content(n, size)


def opener(rounds):
    """A successor may take the first lookup of a new thread for a part of a rename."""
    os.mkdir(f"{HERE}/opened")
    os.chdir(f"{HERE}/opened")
    os.mknod("file")
    for n in rounds(0.02):
        if n % 200 == 0:
            os.chmod("file", 0o600)
        with concurrent.futures.ThreadPoolExecutor() as new_thread:
            os.close(new_thread.submit(os.open, "file", os.O_RDONLY).result())


def listing(rounds):
    """Each listing needs many replies, and lasts for several takeovers."""
    names = [f"{i:04}{'x' * 200}" for i in range(600)]
    os.mkdir(f"{HERE}/list")
    for name in names:
        os.mknod(f"{HERE}/list/{name}")
    entries, seen = os.scandir(f"{HERE}/list"), []
    for _ in rounds(0.005):
        if entry := next(entries, None):
            seen.append(entry.name)
        else:
            assert sorted(seen) == names, len(seen)
            # A change keeps the kernel from listing its own cache.
            os.unlink(f"{HERE}/list/{names[0]}")
            os.mknod(f"{HERE}/list/{names[0]}")
            entries, seen = os.scandir(f"{HERE}/list"), []
    assert sorted(seen + [entry.name for entry in entries]) == names
    assert sorted(os.listdir(f"{OTHER}/list")) == names


def locks(rounds):
    """One lock is held and awaited for each pair of mounts."""
    pairs = []
    for i, (holds, waits) in enumerate([(HERE, HERE), (HERE, OTHER), (OTHER, HERE)]):
        held = open(f"{holds}/both/{i}", "x")
        fcntl.flock(held, fcntl.LOCK_EX)
        pairs.append((held, subprocess.Popen(["flock", f"{waits}/both/{i}", "true"])))
    for _ in rounds(0.1):
        statuses = [waiter.poll() for _, waiter in pairs]
        assert statuses == [None] * 3, f"a wait has ended early: {statuses}"
    for held, waiter in pairs:
        held.close()
        assert waiter.wait() == 0


def git(rounds):
    def at(root, *words):
        return run("git", "-C", f"{root}/git", "-c", "user.name=a", "-c", "user.email=a@b", "-c", "gc.auto=0", *words)

    run("git", "init", "-q", f"{HERE}/git")
    for n in rounds(0.1):
        with open(f"{HERE}/git/{n % 20}", "wb") as file:
            file.write(content(n, 100 + n % 7 * 9_000))
        at(HERE, "add", ".")
        at(HERE, "commit", "-qm", str(n))
        if n % 25 == 24:
            at(HERE, "gc", "-q")
    at(OTHER, "fsck", "--strict")
    assert at(OTHER, "log", "--reverse", "--format=%s").split() == [str(i) for i in range(n + 1)]
    assert at(OTHER, "status", "--porcelain") == ""


def sqlite(rounds):
    modes = ["wal", "delete"]
    os.mkdir(f"{HERE}/sqlite")
    bases = [sqlite3.connect(f"{HERE}/sqlite/{mode}", isolation_level=None) for mode in modes]
    for mode, base in zip(modes, bases):
        base.executescript(f"pragma journal_mode={mode}; create table t(n, bytes)")
    for n in rounds(0.03):
        for base in bases:
            base.execute("insert into t values(?, ?)", (n, content(n, 500)))
    for mode, base in zip(modes, bases):
        base.close()
        other = sqlite3.connect(f"{OTHER}/sqlite/{mode}")
        assert other.execute("pragma integrity_check").fetchall() == [("ok",)]
        assert other.execute("select * from t").fetchall() == [(i, content(i, 500)) for i in range(n + 1)]


def postgresql(rounds):
    sockets = tempfile.mkdtemp()
    os.chown(sockets, NOBODY["user"], NOBODY["group"])
    psql = [f"{PG}/psql", "-h", sockets, "-XAtq", "-v", "ON_ERROR_STOP=1", "postgres"]
    log = open(f"{sockets}/log", "a")

    def start(root):
        settings = ["-k", sockets, "-h", "", "-B", "1MB", "-c", "restart_after_crash=off", "-c", "autovacuum=off"]
        server = subprocess.Popen([f"{PG}/postgres", "-D", f"{root}/pg", *settings], stderr=log, **NOBODY)
        while subprocess.call([f"{PG}/pg_isready", "-q", "-h", sockets, "-d", "postgres"], **NOBODY):
            assert server.poll() is None, read(log.name)
            time.sleep(0.1 * PACE)
        return server

    def end(server):
        server.send_signal(signal.SIGINT)
        assert server.wait() == 0 and b"could not" not in read(log.name), read(log.name)

    run(f"{PG}/initdb", "--no-sync", "--data-checksums", "--wal-segsize=1", "--no-locale", f"{sockets}/pg", **NOBODY)
    # The template databases would only take time.
    for file in glob.glob(f"{sockets}/pg/base/[14]/*"):
        os.unlink(file)
    run("cp", "-a", f"{sockets}/pg", HERE)
    server = start(HERE)
    run(*psql, "-c", "create table t(n int primary key, words text)", **NOBODY)
    with subprocess.Popen(psql, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, **NOBODY) as client:
        for n in rounds(0.02):
            first = "checkpoint;" if n % 100 == 50 else ""
            print(f"{first} insert into t values({n}, repeat('{n}', 200)) returning n;", file=client.stdin, flush=True)
            assert client.stdout.readline() == f"{n}\n", read(log.name)
    end(server)
    run(f"{PG}/pg_checksums", f"{OTHER}/pg", **NOBODY)
    server = start(OTHER)
    found = run(*psql, "-c", "select count(*), max(n) from t where words = repeat(n::text, 200)", **NOBODY)
    end(server)
    assert found == f"{n + 1}|{n}\n", (found, n)
    shutil.rmtree(sockets)


class Load:
    def __init__(self, work):
        self.count = processes.Value("q", 0)
        self.process = processes.Process(target=work, name=work.__name__, args=[self.rounds], daemon=True)
        self.process.start()

    def rounds(self, pause):
        prepared.wait()
        while not stop.is_set():
            yield self.count.value
            self.count.value += 1
            time.sleep(pause * PACE)


os.mkdir(f"{HERE}/both")
works = appender, large_files, mapped, reader, opener, listing, locks, git, sqlite, postgresql
prepared = processes.Barrier(len(works))
loads = [Load(work) for work in works]
for line in sys.stdin:
    awaited = [(load, load.count.value) for load in (loads if line == "rounds\n" else loads[:1])]
    while any(load.count.value == count for load, count in awaited):
        if not all(load.process.is_alive() for load in loads):
            sys.exit("a load has failed")
        time.sleep(0.01 * PACE)
    with longest.get_lock():
        print(round(longest.value * 1000), flush=True)
        longest.value = 0
stop.set()
for load in loads:
    load.process.join()
assert all(load.process.exitcode == 0 for load in loads), "a load has failed"
conflicts = run("find", OTHER, "-name", "*conflict of*")
assert conflicts == "", conflicts
print("rounds:", ", ".join(f"{load.process.name} {load.count.value}" for load in loads))
