import { FILE_HANDLES } from './cases/handles.ts';

/** A program fills a file through a map that has outlived its descriptor, and then announces it. */
export const PUBLISHED_MAPS = `
a, b = sys.argv[1], sys.argv[2]
libc.dll.mmap.restype = ctypes.c_void_p
def fill(path, data, step):
    size = ctypes.c_size_t(len(data))
    fd = os.open(path, os.O_RDWR | os.O_CREAT)
    os.ftruncate(fd, len(data))
    view = libc.mmap(None, size, mmap.PROT_READ | mmap.PROT_WRITE, mmap.MAP_SHARED, fd, ctypes.c_long(0))
    os.close(fd)
    for at in range(0, len(data), step): ctypes.memmove(view + at, data[at:at + 4096], 4096)
    return lambda: libc.munmap(ctypes.c_void_p(view), size)
lock = os.open(a + "/lock", os.O_RDWR | os.O_CREAT)
fcntl.flock(lock, fcntl.LOCK_EX)
ways = {
    "rename": ("/g", lambda d: os.rename(d + "/f", d + "/g")),
    "mapped": ("/g", lambda d: os.rename(d + "/f", d + "/g")),
    "link": ("/g", lambda d: os.link(d + "/f", d + "/g")),
    "directory": (".done/f", lambda d: os.rename(d, d + ".done")),
    "marker": ("/f", lambda d: os.mkdir(d + "/done")),
    "unlock": ("/f", lambda d: fcntl.flock(lock, fcntl.LOCK_UN)),
}
for way, (result, announce) in ways.items():
    os.mkdir(a + "/" + way)
    # Each page is a request of its own. The kernel sends only 64 at a time.
    data = b"".join(os.urandom(4096) + bytes(4096) for _ in range(200))
    unmap = fill(a + "/" + way + "/f", data, 8192)
    if way != "mapped": unmap()
    announce(a + "/" + way)
    assert read_file(b + "/" + way + result) == data, way
    if way == "mapped": unmap()
`;

/** Two mounts count in a map that stays, under each kind of lock, and never call msync(2). */
export const COUNTER_IN_A_MAP = `
write_file(sys.argv[1] + "/counter", bytes(8192))
fds = [os.open(top + "/counter", os.O_RDWR) for top in sys.argv[1:3]]
maps = [mmap.mmap(fd, 8192) for fd in fds]
whole, byte = fcntl.flock, lambda fd, how: fcntl.lockf(fd, how, 1, 5000)
count = 0
for lock in (whole, byte):
    for releases in ([fcntl.LOCK_UN], [fcntl.LOCK_SH, fcntl.LOCK_UN]):
        for i in (0, 1, 0, 0, 1):
            lock(fds[i], fcntl.LOCK_EX)
            assert maps[i][5000] == count, (maps[i][5000], count)
            count += 1
            maps[i][5000] = count
            for how in releases: lock(fds[i], how)
`;

/** Two mounts append to a log, and a reader on each of them follows it as tail(1) does. */
export const FOLLOWED_LOG = `
logs, count = [top + "/log" for top in sys.argv[1:3]], int(sys.argv[-1])
line = lambda writer, n: b"%d %06d %s\\n" % (writer, n, b"." * 290)
write_file(logs[0], b"")
seen = [b"", b""]
def append(i):
    with open(logs[i], "ab", buffering=0) as log:
        for n in range(count):
            log.write(line(i, n))
            time.sleep(0.001 * (n % 4))
def follow(i):
    with open(logs[i], "rb", buffering=0) as log:
        while len(seen[i]) < 2 * count * len(line(0, 0)):
            seen[i] += log.read(8192)
            time.sleep(0.001)
in_parallel(lambda job: job[0](job[1]), [(work, i) for work in (follow, append) for i in (0, 1)])
whole = read_file(logs[0])
assert sorted(whole.splitlines(True)) == [line(i, n) for i in (0, 1) for n in range(count)]
for i in (0, 1): assert seen[i] == whole, "reader %d, %d zeros" % (i, seen[i].count(0))
`;

/**
 * One mount holds a file and a directory without opening them, and merely caches others. Another
 * mount removes all. A bind mount holds its file as an O_PATH descriptor does.
 */
export const HELD_WITHOUT_NAME = `${FILE_HANDLES}
a, b = sys.argv[1], sys.argv[2]
for name in ("work", "tree"): os.mkdir(a + "/" + name)
for name in ("config", "draft", "tree/f"): write_file(a + "/" + name, b"old")
os.rename(a + "/draft", a + "/cached")
os.link(a + "/cached", a + "/alias")
assert not os.path.exists(a + "/tree/absent")
handles = {name: handle_of(a + "/" + name) for name in ("work", "config", "tree", "tree/f", "cached")}
def await_deletion(*names):
    for name in names:
        try:
            while True:
                os.close(open_handle(handles[name], a))
                time.sleep(0.05)
        except OSError as e: assert e.errno == errno.ESTALE, e
held = os.open(a + "/config", os.O_PATH)
os.chdir(a + "/work")
# A lookup alone keeps an inode for up to four seconds.
time.sleep(float(sys.argv[-1]))
write_file(b + "/new", b"new")
os.rename(b + "/new", b + "/config")
for name in ("cached", "alias", "tree/f"): os.unlink(b + "/" + name)
for name in ("work", "tree"): os.rmdir(b + "/" + name)
await_deletion("cached", "tree/f", "tree")
path = "/proc/self/fd/%d" % held
with open(path, "ab") as f: f.write(b"er")
assert (read_file(path), read_file(a + "/config")) == (b"older", b"new")
assert (os.listdir("."), os.listdir("..")) == ([], ["config"])
os.close(held)
os.chdir("/")
await_deletion("config", "work")
`;
