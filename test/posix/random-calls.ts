/**
 * One program makes random calls on two mounts, and the same ones on the local disk. Each result
 * must be equal. So each call must see all earlier ones of both mounts.
 *
 * A phase has a few kinds of calls, a directory, and a mean number of calls between two switches
 * of the mount. Long runs get delegations, and short ones get loans and turns. Descriptors stay
 * open across the switches, with their locks. In some phases, the other mount also keeps looking
 * at the last paths. It then has them in its caches at the next change.
 *
 * Arguments: the two directories, the seed, and the number of phases.
 */
export const RANDOM_CALLS = `
import collections, random, shutil, struct, tempfile, zlib
mounts, seed, phases = sys.argv[1:3], int(sys.argv[3]), int(sys.argv[4])
luck = random.Random(seed)
BYTES = luck.randbytes(1 << 20)
AT_FDCWD = -100
# Explicit times are below this second. The clocks of the two file systems differ.
SET_TIME_MAX = 10 ** 8
Handle = collections.namedtuple("Handle", "mount path descriptors")
handles, unsynced, history = [], set(), collections.deque(maxlen=40)
mount, here, sizes, last_paths = 0, "", [10], collections.deque(maxlen=3)

def outcome(call, argument):
    try:
        return call(argument)
    except OSError as e:
        return errno.errorcode[e.errno]
def both(what, call, arguments=None):
    history.append("mount %d: %s" % (mount, what))
    return [outcome(call, each) for each in arguments or (mounts[mount], local)]
def expect(got, wanted):
    assert got == wanted, "seed %d: %r, not %r after\\n%s" % (seed, got, wanted, "\\n".join(history))
def compare(what, call, arguments=None):
    got, wanted = both(what, call, arguments)
    expect(got, wanted)
    return got
def opened(path, flags, call):
    def run(top):
        descriptor = os.open(top + path, flags, 0o644)
        try:
            return call(descriptor)
        finally:
            os.close(descriptor)
    return run

def entries(directory): return sorted((each.name, each.is_dir()) for each in os.scandir(directory))
def any_directory():
    path = ""
    while luck.random() < 0.7:
        below = [name for name, is_directory in entries(local + path) if is_directory]
        if not below: break
        path += "/" + luck.choice(below)
    return path
def some_directory(): return here if luck.random() < 0.85 else any_directory()
def used(path):
    if path not in last_paths: last_paths.append(path)
    return path
def new_path(): return used("%s/n%d" % (some_directory(), luck.randrange(12)))
def old_path():
    if last_paths and luck.random() < 0.5: return luck.choice(last_paths)
    directory = some_directory()
    names = entries(local + directory)
    return used(directory + "/" + luck.choice(names)[0]) if names else new_path()
def offset(): return luck.randrange(luck.choice(sizes) + 1)
def data(): return BYTES[luck.randrange(1 << 19):][:offset()]
def content(descriptor): return zlib.crc32(os.pread(descriptor, 1 << 24, 0))
def attributes(path):
    s = os.lstat(path)
    size = 0 if stat.S_ISDIR(s.st_mode) else s.st_size
    return s.st_mode, s.st_uid, s.st_nlink, size, s.st_mtime < SET_TIME_MAX and s.st_mtime_ns
def xattrs(path):
    return {name: os.getxattr(path, name) for name in os.listxattr(path) if name.startswith("user.")}

def on_path(choose, what, call):
    path = choose()
    compare("%s %s" % (what, path), lambda top: call(top + path))
def on_file(choose, what, flags, call):
    path = choose()
    compare("%s %s" % (what, path), opened(path, flags, call))
def mkdir(): on_path(new_path, "mkdir", os.mkdir)
def rmdir(): on_path(old_path, "rmdir", os.rmdir)
def unlink(): on_path(old_path, "unlink", os.unlink)
def lstat(): on_path(luck.choice([old_path, new_path]), "lstat", attributes)
def getxattr(): on_path(old_path, "getxattr", xattrs)
def read(): on_file(old_path, "read", os.O_RDONLY, content)
def write():
    flags = os.O_WRONLY | os.O_CREAT | luck.choice([0, os.O_TRUNC, os.O_EXCL, os.O_APPEND])
    some = data()
    on_file(new_path, "write %d, flags %o" % (len(some), flags), flags, lambda d: os.write(d, some))
def truncate():
    size = offset()
    on_file(old_path, "truncate %d" % size, os.O_WRONLY, lambda d: os.ftruncate(d, size))
def chmod():
    mode = 0o700 | luck.randrange(64)
    on_path(old_path, "chmod %o" % mode, lambda path: os.chmod(path, mode))
def chown():
    user = luck.randrange(3)
    on_path(old_path, "chown %d" % user, lambda path: os.chown(path, user, -1))
def utime():
    ns = luck.randrange(SET_TIME_MAX * 10 ** 9)
    on_path(old_path, "utime %d" % ns, lambda path: os.utime(path, ns=(ns, ns)))
def setxattr():
    name, value = "user.%d" % luck.randrange(3), luck.randbytes(8)
    on_path(old_path, "setxattr " + name, lambda path: os.setxattr(path, name, value))
def rename():
    old, new, flags = old_path(), luck.choice([old_path, new_path])(), luck.choice([0, 0, 1, 2])
    call = lambda top: libc.renameat2(AT_FDCWD, (top + old).encode(), AT_FDCWD, (top + new).encode(), flags)
    compare("rename %s %s, flags %d" % (old, new, flags), call)
def link():
    old, new = old_path(), new_path()
    compare("link %s %s" % (old, new), lambda top: os.link(top + old, top + new))
def look_at(directory, is_deep):
    for name, is_directory in compare("list " + directory, lambda top: entries(top + directory)):
        path = directory + "/" + name
        on_path(lambda: path, "lstat", attributes)
        if is_deep and is_directory: look_at(path, True)
        elif is_deep: on_file(lambda: path, "read", os.O_RDONLY, content)
def ls(): look_at(here, False)
def walk(): look_at(any_directory(), True)
def remove_tree():
    directory = any_directory()
    if directory: on_path(lambda: directory, "remove tree", shutil.rmtree)
def rest(): time.sleep(luck.choice([0.005, 0.06, 0.25]))

def hold():
    if len(handles) >= 10: return
    path = old_path()
    got, wanted = both("open " + path, lambda top: os.open(top + path, os.O_RDWR | os.O_CREAT, 0o644))
    if isinstance(got, str) or isinstance(wanted, str): return expect(got, wanted)
    handles.append(Handle(mount, path, (got, wanted)))
def on_handle(what, call):
    own = [each for each in handles if each.mount == mount]
    handle = luck.choice(own) if own else None
    return handle, handle and compare("%s of %s" % (what, handle), call, handle.descriptors)
def range_lock(descriptor, kind, start, length):
    fcntl.fcntl(descriptor, fcntl.F_OFD_SETLK, struct.pack("hhqqi4x", kind, 0, start, length, 0))
def close():
    # After close alone, other mounts would find the locks free only a moment later.
    def call(descriptor):
        fcntl.flock(descriptor, fcntl.LOCK_UN)
        range_lock(descriptor, fcntl.F_UNLCK, 0, 0)
        os.close(descriptor)
    handle, _ = on_handle("close", call)
    if handle:
        handles.remove(handle)
        unsynced.discard(handle)
def pwrite():
    some, at = data(), offset()
    handle, _ = on_handle("pwrite %d at %d" % (len(some), at), lambda d: os.pwrite(d, some, at))
    if handle: unsynced.add(handle)
def flock():
    kind = luck.choice([fcntl.LOCK_SH, fcntl.LOCK_EX, fcntl.LOCK_UN, fcntl.LOCK_UN])
    def call(descriptor):
        fcntl.flock(descriptor, kind | fcntl.LOCK_NB)
        return kind != fcntl.LOCK_UN and content(descriptor)
    on_handle("flock %d and read" % kind, call)
def write_locked():
    some, at = data(), offset()
    def call(descriptor):
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.pwrite(descriptor, some, at)
        fcntl.flock(descriptor, fcntl.LOCK_UN)
    on_handle("pwrite %d at %d under flock" % (len(some), at), call)
def lock_range():
    kind = luck.choice([fcntl.F_RDLCK, fcntl.F_WRLCK, fcntl.F_UNLCK, fcntl.F_UNLCK])
    lock = (kind, luck.randrange(6), luck.randrange(4))
    on_handle("lock %r" % (lock,), lambda d: range_lock(d, *lock))
def switch_to(number):
    global mount
    # Another mount need not see data before it is synced, closed or unlocked.
    while unsynced: os.fsync(unsynced.pop().descriptors[0])
    mount = number
def watch(is_reading):
    switch_to(1 - mount)
    for path in reversed(last_paths):
        on_path(lambda: path, "lstat", attributes)
        if is_reading: on_file(lambda: path, "read", os.O_RDONLY, content)
    switch_to(1 - mount)

CALLS = [mkdir, rmdir, unlink, lstat, getxattr, read, write, truncate, chmod, chown, utime, setxattr,
         rename, link, ls, hold, close, pwrite, flock, write_locked, lock_range]
RARE = [walk, remove_tree, rest, rest]
ADDED = [[write, mkdir], [write, lstat, read], [hold, pwrite, flock, write_locked, lock_range]]
with tempfile.TemporaryDirectory() as local:
    for _ in range(phases):
        kinds = [luck.sample(CALLS, luck.choice([2, 4, 8])) + luck.choice(ADDED) for _ in mounts]
        sizes = luck.choice([[10], [0, 100, 3000], [3000, 40000], [10, 3000, 40000, 300000]])
        run, here = luck.choice([1, 3, 10, 40]), any_directory()
        watching, is_reading = luck.choice([0, 0.1, 1]), luck.random() < 0.5
        for _ in range(60):
            if luck.random() < 1 / run: switch_to(1 - mount)
            if not os.path.isdir(local + here): here = any_directory()
            luck.choice(RARE if luck.random() < 0.01 else kinds[mount])()
            if luck.random() < watching: watch(is_reading)
    for number in range(len(mounts)):
        switch_to(number)
        look_at("", True)
`;
