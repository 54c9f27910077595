#!/usr/bin/env python3
"""Checks the calls that act on the kernel's cached size and mode. stat(2) cannot show these.

usage: cached-attributes.py DIR_A DIR_B DIR_C [SECONDS [PART_OF_A_NAME]]

The directories are one directory on three mounts. Other processes read, touch and write meanwhile,
so that notices and replies overtake each other. The checks of rights need root.
"""
import contextlib, ctypes, fcntl, itertools, mmap, os, random, sys, tempfile, time, traceback

RECORD = b"a record\n"
NOBODY = 65534
ALL = 1 << 24
LIBC = ctypes.CDLL(None, use_errno=True)


@contextlib.contextmanager
def opened(path, flags=os.O_RDONLY, **more):
    fd = os.open(path, flags, **more)
    try: yield fd
    finally: os.close(fd)


@contextlib.contextmanager
def locked(fd, kind):
    fcntl.flock(fd, kind)
    try: yield
    finally: fcntl.flock(fd, fcntl.LOCK_UN)


def append(path):
    with opened(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT) as fd: os.write(fd, RECORD)


def total(move):
    at = 0
    while (count := move(at)) > 0: at += count
    return at


def size_by_sendfile(fd, _):
    with opened("/dev/null", os.O_WRONLY) as null: return total(lambda at: os.sendfile(null, fd, at, ALL))


def copy_range(source, target, at):
    """A portable build of Python lacks os.copy_file_range."""
    start, to = (ctypes.byref(ctypes.c_int64(at)) for _ in range(2))
    count = LIBC.copy_file_range(source, start, target, to, ctypes.c_size_t(ALL), 0)
    if count < 0: raise OSError(ctypes.get_errno(), "copy_file_range")
    return count


def size_by_copy(fd, top):
    with opened(top + "/copy", os.O_WRONLY | os.O_CREAT) as copy:
        return total(lambda at: copy_range(fd, copy, at))


def size_by_splice(fd, _):
    source, sink = os.pipe()
    try: return total(lambda at: os.splice(fd, sink, 4096, at) and len(os.read(source, ALL)))
    finally: os.close(source), os.close(sink)


SIZES = {
    "lseek": lambda fd, _: os.lseek(fd, 0, os.SEEK_END),
    "read": lambda fd, _: total(lambda at: len(os.pread(fd, 65536, at))),
    "sendfile": size_by_sendfile,
    "copy_file_range": size_by_copy,
    "splice": size_by_splice,
}


class Scene:
    """A directory with the file f, and processes that run until the time is over."""

    def __init__(self, mounts, seconds):
        name = os.path.basename(tempfile.mkdtemp(dir=mounts[0]))
        self.a, self.b, self.c = (f"{mount}/{name}" for mount in mounts)
        os.chmod(self.a, 0o755)
        append(self.a + "/f")
        self.end = time.monotonic() + seconds
        # The size that was published last, the number of checks, and whether a process has failed.
        self.shared = memoryview(mmap.mmap(-1, 24)).cast("q")
        self.shared[0] = len(RECORD)

    def rounds(self, pause=0.002):
        for count in itertools.count():
            if self.shared[2] or (time.monotonic() > self.end and self.shared[1] >= 2 * len(SIZES)): return
            yield count
            time.sleep(random.random() * pause)

    def check(self, is_right, text):
        assert is_right, text
        self.shared[1] += 1

    def run(self, *jobs):
        for job in jobs:
            if os.fork() != 0: continue
            try: job()
            except BaseException:
                self.shared[2] = 1
                traceback.print_exc()
            os._exit(0)
        for _ in jobs:
            if os.wait()[1] != 0: self.shared[2] = 1

    def toucher(self, path):
        return lambda: [os.utime(path) for _ in self.rounds()]

    def reader(self, top):
        def job():
            with opened(top + "/f") as fd:
                for _ in self.rounds(): os.pread(fd, random.choice([1, 65536]), 0)
        return job

    def writer(self, top, flags):
        def job():
            with opened(top + "/f", os.O_WRONLY | flags) as fd:
                for _ in self.rounds(0.0002): os.write(fd, b"x")
        return job

    def bystanders(self):
        return self.toucher(self.c + "/f"), self.toucher(self.b + "/f"), self.reader(self.b)

    def locker(self, top, truncates):
        def job():
            with opened(top + "/f", os.O_RDWR) as fd:
                for count in self.rounds():
                    with locked(fd, fcntl.LOCK_EX):
                        end = os.lseek(fd, 0, os.SEEK_END)
                        self.check(end == self.shared[0], f"lseek gave {end}, not {self.shared[0]}")
                        self.shared[0] += os.write(fd, RECORD)
                        if truncates and count % 5 == 4:
                            self.shared[0] //= 2
                            os.ftruncate(fd, self.shared[0])
        return job


def end_under_a_lock(s):
    s.run(s.locker(s.a, True), s.locker(s.b, True), *s.bystanders())


def sizes_under_a_lock(s):
    def measure():
        with opened(s.b + "/f") as fd:
            for _, (call, size_by) in zip(s.rounds(), itertools.cycle(SIZES.items())):
                with locked(fd, fcntl.LOCK_SH):
                    size = size_by(fd, s.b)
                    s.check(size == s.shared[0], f"{call} gave {size}, not {s.shared[0]}")
                    s.check(os.pread(fd, size, 0) == RECORD * (size // len(RECORD)), "wrong content")
    s.run(s.locker(s.a, False), measure, s.toucher(s.c + "/f"))


def sizes_after_an_open(s, *others):
    def publish():
        for _ in s.rounds():
            append(s.a + "/f")
            s.shared[0] = os.stat(s.a + "/f").st_size
    def measure():
        for _, (call, size_by) in zip(s.rounds(), itertools.cycle(SIZES.items())):
            closed = s.shared[0]
            with opened(s.b + "/f") as fd: size = size_by(fd, s.b)
            s.check(size >= closed, f"{call} gave {size}, although {closed} bytes were closed")
    s.run(publish, measure, *(others or s.bystanders()))


def sizes_beside_an_appender(s):
    sizes_after_an_open(s, s.writer(s.b, os.O_APPEND))


def may(call):
    os.setresgid(NOBODY, NOBODY, 0), os.setresuid(NOBODY, NOBODY, 0)
    try: return call() is not False
    except PermissionError: return False
    finally: os.setresuid(0, 0, 0), os.setresgid(0, 0, 0)


def rights(s, name, calls, others, may_refuse=False):
    def job():
        os.setgroups([])
        # The directories above the mount may be closed to other users.
        os.chdir(os.path.dirname(s.b))
        for count in s.rounds():
            grants, call = count % 2 == 0, random.choice(list(calls))
            if count % 4 < 2: os.chown(s.a + name, 0, 0), os.chmod(s.a + name, 0o777 if grants else 0o700)
            else: os.chown(s.a + name, NOBODY if grants else 0, 0)
            is_in = may(lambda: calls[call](os.path.basename(s.b) + name))
            s.check(is_in == grants or (may_refuse and grants), f"{call} was {'let in' if is_in else 'refused'}")
    s.run(job, *others)


OPEN = {"open": lambda path: os.close(os.open(path, os.O_RDONLY))}
ACCESS = {**OPEN, "access": lambda path: os.access(path, os.X_OK), "utime": os.utime}


def rights_of_a_file(s):
    rights(s, "/f", {**ACCESS, "truncate": lambda path: os.truncate(path, 9)}, [s.toucher(s.c + "/f"), s.reader(s.b)])


def rights_beside_a_writer(s):
    rights(s, "/f", OPEN, [s.writer(s.b, 0)], may_refuse=True)


def rights_of_a_directory(s):
    calls = {"stat": lambda path: os.stat(path + "/f"), "mkdir": lambda path: (os.mkdir(path + "/d"), os.rmdir(path + "/d"))}
    walker = lambda: [os.stat(s.b + "/f") for _ in s.rounds()]
    rights(s, "", {**ACCESS, **calls}, [s.toucher(s.c), walker])


def main(a, b, c, seconds="20", part=""):
    checks = [end_under_a_lock, sizes_under_a_lock, sizes_after_an_open, sizes_beside_an_appender]
    if os.getuid() == 0: checks += [rights_of_a_file, rights_beside_a_writer, rights_of_a_directory]
    checks = [check for check in checks if part in check.__name__]
    failed = 0
    for check in checks:
        scene = Scene([os.path.abspath(top) for top in (a, b, c)], float(seconds) / len(checks))
        check(scene)
        failed += scene.shared[2] != 0
        print(f"{'WRONG' if scene.shared[2] else 'right'}: {check.__name__}, {scene.shared[1]} checks", flush=True)
    return failed


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]) if len(sys.argv) > 3 else __doc__)
