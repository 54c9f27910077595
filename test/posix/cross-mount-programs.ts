/** Python programs of `cross-mount-cases.ts`. Each gets one directory through two mounts. */
import { FILE_HANDLES } from './cases/handles.ts';

/**
 * An NFS server uses handles after a restart, or after a takeover from another server. The second
 * mount has then made no lookup.
 */
export const HANDLES = `${FILE_HANDLES}
a, b = sys.argv[1], sys.argv[2]
os.mkdir(a + "/d")
names = ["f%d" % i for i in range(20)]
for n in names: write_file(a + "/d/" + n, n.encode())
handles = [handle_of(a + "/d/" + n) for n in names]
directory = handle_of(a + "/d")
for n, h in zip(names, handles): assert read_handle(h, b) == n.encode()
fd = open_handle(directory, b)
assert sorted(os.listdir(fd)) == sorted(names)
assert os.stat("..", dir_fd=fd).st_ino == os.stat(b).st_ino
os.close(fd)
for n, h in zip(names, handles):
    os.unlink(a + "/d/" + n)
    fails(errno.ESTALE, open_handle, h, a)
# What a mount has just looked up counts as open there.
def gone(handle):
    try: os.close(open_handle(handle, b))
    except OSError as e: return e.errno == errno.ESTALE
    return False
while not all([gone(h) for h in handles]): time.sleep(0.1)
`;

/**
 * The kernel keeps names for a moment. A directory that was recalled gets none for long, so each
 * change has a new one. It is made by the mount that looks, or by the one that changes.
 */
export const KEPT_NAMES_END = `
a, b = sys.argv[1], sys.argv[2]
def seen(path):
    try: s = os.stat(path + "/d/f")
    except FileNotFoundError: return None
    return (s.st_ino, s.st_mode, s.st_size, s.st_nlink)
changes = [
    lambda p: os.unlink(p + "/d/f"),
    lambda p: os.chmod(p + "/d/f", 0o600),
    lambda p: write_file(p + "/d/f", b"longer"),
    lambda p: os.rename(p + "/d/g", p + "/d/f"),
    lambda p: os.link(p + "/d/f", p + "/other"),
    lambda p: os.rename(p + "/d", p + "/e"),
]
for round in range(4 * len(changes)):
    name = "/%d" % round
    maker = (a, b)[round % 2] + name
    os.makedirs(maker + "/d")
    for file in "fg": write_file(maker + "/d/" + file, b"old")
    for look in range(3): before = seen(b + name)
    if round % 4 >= 2:
        # A change of another name closes the gate first.
        os.mkdir(a + name + "/d/new")
        assert seen(b + name) == before
    changes[round // 4](a + name)
    after = seen(b + name)
    assert after != before and after == seen(a + name), (round, before, after)
`;

/**
 * A descriptor stays open on one mount while the other changes the mode, makes names in the same
 * directory and writes. A lock makes the reader wait for the kernel's invalidation, as SQLite does.
 */
export const OPEN_FILE_IS_CURRENT = `
a, b = sys.argv[1], sys.argv[2]
write_file(a + "/f", b"old." * 2000)
open_files = {m: os.open(m + "/f", os.O_RDWR) for m in (a, b)}
def locked(m, how):
    fcntl.lockf(open_files[m], fcntl.LOCK_EX)
    try: return how(open_files[m])
    finally: fcntl.lockf(open_files[m], fcntl.LOCK_UN)
for round in range(60):
    a, b = b, a
    locked(b, lambda fd: os.pread(fd, 8000, 0))
    if round % 3 == 0: os.chmod(a + "/f", 0o600 + round % 64)
    if round % 3 == 1: write_file(a + "/made%d" % round, b"")
    new = b"%4d" % round * 2000
    locked(a, lambda fd: (os.pwrite(fd, new, 0), os.fsync(fd)))
    assert locked(b, lambda fd: os.pread(fd, 8000, 0)) == new, round
`;

/**
 * The first open of a small file may bring its pages. Several threads open each file at once, and
 * its next version has another length.
 */
export const SMALL_FILES_ARE_CURRENT = `
a, b = sys.argv[1], sys.argv[2]
lengths = [1, 4095, 4096, 4097, 20000, 131072, 131073] * 3
for version in range(3):
    contents = {"/%d" % i: pattern(lengths[i - version], i + version) for i in range(len(lengths))}
    for name, content in contents.items(): write_file(a + name, content)
    def check(name): assert read_file(b + name) == contents[name], (version, name)
    for name in sorted(os.listdir(b))[:10]: check("/" + name)
    in_parallel(check, [name for name in contents for thread in range(4)])
`;

/**
 * Reads or changes on one mount, then checks the other without waiting. `other` has everything in
 * its cache before.
 */
export const VISIBLE_AT_ONCE = `
a, b = sys.argv[1], sys.argv[2]
for round in range(int(sys.argv[3])):
    a, b = b, a
    A, B = (lambda n: a + "/" + n), (lambda n: b + "/" + n)
    def warm():
        for n in os.listdir(b):
            os.lstat(B(n))
            try: os.listxattr(B(n), follow_symlinks=False)
            except OSError as e: assert e.errno in (errno.EPERM, errno.ENOTSUP), e
        fails(errno.ENOENT, os.stat, B("absent"))
    warm(); fails(errno.ENOENT, os.stat, B("f")); write_file(A("f"), b"12345")
    assert os.stat(B("f")).st_size == 5 and read_file(B("f")) == b"12345"
    warm(); os.chmod(A("f"), 0o640)
    assert stat.S_IMODE(os.stat(B("f")).st_mode) == 0o640
    warm(); os.utime(A("f"), ns=(1_001_000_000, 2_002_000_000))
    assert os.stat(B("f")).st_mtime_ns == 2_002_000_000 and os.stat(B("f")).st_atime_ns == 1_001_000_000
    warm(); os.truncate(A("f"), 3)
    assert os.stat(B("f")).st_size == 3 and read_file(B("f")) == b"123"
    warm(); os.truncate(A("f"), 6)
    assert os.stat(B("f")).st_size == 6 and read_file(B("f")) == b"123\\0\\0\\0"
    warm(); os.link(A("f"), A("hard"))
    assert os.stat(B("f")).st_nlink == 2 == os.stat(B("hard")).st_nlink and os.stat(B("f")).st_ino == os.stat(B("hard")).st_ino
    warm(); os.setxattr(A("f"), "user.x", b"one")
    assert os.getxattr(B("hard"), "user.x") == b"one" and os.listxattr(B("f")) == ["user.x"]
    warm(); os.setxattr(A("hard"), "user.x", b"two")
    assert os.getxattr(B("f"), "user.x") == b"two"
    warm(); os.removexattr(A("f"), "user.x")
    fails(errno.ENODATA, os.getxattr, B("f"), "user.x")
    assert os.listxattr(B("f")) == []
    warm(); os.symlink("f", A("s"))
    assert os.readlink(B("s")) == "f" and os.stat(B("s")).st_size == 6
    warm(); os.mkdir(A("d"), 0o750)
    assert os.listdir(B("d")) == [] and stat.S_IMODE(os.stat(B("d")).st_mode) == 0o750
    warm(); os.rename(A("f"), A("d/g"))
    fails(errno.ENOENT, os.stat, B("f"))
    fails(errno.ENOENT, os.stat, B("s"))
    assert os.listdir(B("d")) == ["g"] and os.stat(B("d/g")).st_nlink == 2
    warm(); write_file(A("t"), b"target"); assert read_file(B("t")) == b"target"; os.rename(A("t"), A("hard"))
    assert read_file(B("hard")) == b"target" and os.stat(B("d/g")).st_nlink == 1
    fails(errno.ENOENT, os.stat, B("t"))
    warm(); fails(errno.ENOTEMPTY, os.rmdir, B("d")); os.unlink(A("d/g"))
    assert os.listdir(B("d")) == []
    fails(errno.ENOENT, os.open, B("d/g"), os.O_RDONLY)
    warm(); os.rename(A("d"), A("e"))
    assert sorted(os.listdir(b)) == ["e", "hard", "s"]
    warm(); os.rmdir(A("e"))
    fails(errno.ENOENT, os.stat, B("e"))
    os.mkdir(B("e")); os.rmdir(A("e"))
    warm(); os.mkfifo(A("p")); assert stat.S_ISFIFO(os.lstat(B("p")).st_mode)
    if os.geteuid() == 0:
        warm(); os.chown(A("hard"), 12, 34); assert (os.stat(B("hard")).st_uid, os.stat(B("hard")).st_gid) == (12, 34)
    for n in ("p", "s", "hard"): os.unlink(A(n))
    assert os.listdir(b) == []
`;

export const MAPPED = `
a, b = sys.argv[1], sys.argv[2]
write_file(a + "/m", b"a" * 50_000)
def mapped(path):
    fd = os.open(path, os.O_RDONLY)
    m = mmap.mmap(fd, 50_000, prot=mmap.PROT_READ)
    os.close(fd)
    try: return m[:]
    finally: m.close()
for round in range(20):
    a, b = b, a
    assert mapped(b + "/m") == read_file(a + "/m")
    fd = os.open(a + "/m", os.O_RDWR)
    m = mmap.mmap(fd, 50_000)
    m[round * 100:round * 100 + 4] = b"%04d" % round
    if round % 2: m.flush()
    m.close()
    if round % 3 == 0: os.fsync(fd)
    os.close(fd)
    assert mapped(b + "/m")[round * 100:round * 100 + 4] == b"%04d" % round, round
    assert read_file(b + "/m") == read_file(a + "/m")
`;

/**
 * Processes of all mounts open a lock file with O_CREAT and remove it again. Only unlink may fail
 * with ENOENT.
 */
export const LOCK_FILE = `
dirs, rounds = sys.argv[1:3], int(sys.argv[3])
children = []
for dir in dirs * 2:
    child = os.fork()
    children.append(child)
    if child != 0: continue
    status = 1
    try:
        path = dir + "/lock"
        for _ in range(rounds):
            fd = os.open(path, os.O_CREAT | os.O_RDWR, 0o644)
            os.write(fd, b"mine")
            os.close(fd)
            for change in (os.stat, lambda p: os.chmod(p, 0o600), lambda p: os.truncate(p, 2), os.listxattr, os.unlink):
                try: change(path)
                except FileNotFoundError: pass
        status = 0
    except OSError as error:
        print(dir, error, file=sys.stderr)
    finally:
        os._exit(status)
assert [os.waitpid(child, 0)[1] for child in children] == [0] * len(children)
`;

/** Each file is in the kernel's cache before its use. */
export const READS_COUNT_AS_USE = `
import mmap, subprocess
a, b = sys.argv[1], sys.argv[2]
os.mkdir(a + "/listed")
names = ["unread", "spared", "mapped", "program", "cached"]
for n in names: write_file(a + "/" + n, read_file("/bin/true"))
os.chmod(a + "/program", 0o755)
for n in names:
    with open(os.open(b + "/" + n, os.O_RDONLY | os.O_NOATIME), "rb") as f: f.read()
names.append("listed")
for n in names: os.utime(a + "/" + n, (5, 6))
watcher = os.open(a + "/cached", os.O_RDONLY | os.O_NOATIME)
before = os.fstat(watcher)
with open(os.open(b + "/spared", os.O_RDONLY | os.O_NOATIME), "rb") as f: f.read()
with open(b + "/mapped", "rb") as f: mmap.mmap(f.fileno(), 0, prot=mmap.PROT_READ)[0]
subprocess.run([b + "/program"], check=True)
os.listdir(b + "/listed")
read_file(b + "/cached")
while os.fstat(watcher).st_atime == 5: time.sleep(0.05)
assert os.fstat(watcher).st_ctime_ns == before.st_ctime_ns
for top in (a, b):
    used = lambda: [n for n in names if os.stat(top + "/" + n).st_atime != 5]
    while len(used()) < 4: time.sleep(0.05)
    assert used() == names[2:], used()
`;
